"""Single writes and producers."""
