"""What an operator works with: configuration, the manual, metrics and traces."""
