"""Certificates, tokens, access rules, and clients that break the protocol."""
