"""The messages of distlog's API."""
