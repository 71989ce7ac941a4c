"""Machines made of namespaces, and what the kernel limits or counts on them."""
