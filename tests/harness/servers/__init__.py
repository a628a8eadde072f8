"""Servers and clusters as processes."""
