"""Upgrades of real servers from the programs of earlier releases, and the clients that work meanwhile."""
