"""Reads the pages of the manual and runs their commands."""
