"""Clients of the Kafka port, from single requests to whole applications."""
