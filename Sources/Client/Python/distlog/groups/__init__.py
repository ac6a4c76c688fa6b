"""Consumer groups: workers share a source, keep the order of each key, and take over from each other."""
