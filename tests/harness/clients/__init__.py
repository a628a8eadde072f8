"""Clients and tools that talk to the servers."""
