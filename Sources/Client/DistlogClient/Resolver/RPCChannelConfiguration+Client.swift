internal import RPC

extension RPCChannelConfiguration {
  /// The settings of a client's channel to one server, without certificates and credentials.
  init(to address: ServerAddress, _ client: ClientConfiguration) {
    self.init(host: address.host, port: address.port, serverName: client.serverName)
    // This client finds the leader itself, which is faster.
    metadata = [("distlog-forward", "never")]
    connectTimeout = min(connectTimeout, client.timeout)
    streamWindow = 2 << 20
    // Detect a dead connection, such as one that a firewall dropped, while there is still time to try another server.
    // Try again after at most 500 ms, to find a restarted server quickly.
    keepaliveInterval = max(client.timeout / 8, .milliseconds(500))
    keepaliveTimeout = max(client.timeout / 4, .seconds(1))
    backoff.maximum = .milliseconds(500)
  }
}
