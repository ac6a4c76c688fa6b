/// The host names under which clients outside a cluster's network reach its servers.
package struct ExternalHosts: Sendable {
  /// Stands for a server's `node.id` in `pattern`.
  package static let placeholder: String = "<id>"

  package var byServer: [String: String] = [:]
  /// For all other servers.
  package var pattern: String?

  package init() {}

  package func host(of server: String) -> String? {
    byServer[server] ?? pattern?.replacing(Self.placeholder, with: server)
  }

  /// Replaces the host in a server's `host:port`, if that server has an external one.
  package func address(_ address: String, of server: String) -> String {
    guard let host = host(of: server), let colon = address.lastIndex(of: ":") else {
      return address
    }
    return host + address[colon...]
  }
}
