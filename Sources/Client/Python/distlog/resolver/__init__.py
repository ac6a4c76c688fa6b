"""Finds the servers of a cluster, and repeats calls until one answers."""
