"""Clients that keep a cluster busy and check what it acknowledged."""
