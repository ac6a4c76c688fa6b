"""A shop that sends its receipts in the background."""
