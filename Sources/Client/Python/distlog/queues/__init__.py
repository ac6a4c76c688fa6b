"""Queues of background jobs."""
