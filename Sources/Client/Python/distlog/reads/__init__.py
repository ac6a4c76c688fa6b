"""Consumers and their cursors."""
