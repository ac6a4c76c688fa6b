"""Clients of the gRPC and HTTP ports, and the loads that they make."""
