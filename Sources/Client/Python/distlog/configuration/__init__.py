"""Where a client gets its servers, certificates and passwords."""
