"""Calls that describe or change the cluster, its logs and its users."""
