"""Disks, networks and peers that misbehave."""
