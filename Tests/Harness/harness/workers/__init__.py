"""Members of consumer groups and workers of queues, as tests play them."""
