"""Turns saved results into the tables and charts of the docs."""
