"""What lies between a client and a server: proxies, slow links and partitions."""
