"""A small client for gRPC over HTTP/2 and TLS, on Python's own sockets."""
