"""The worker that groups and queues share: it calls handlers in threads or tasks, and holds them to their limits."""
