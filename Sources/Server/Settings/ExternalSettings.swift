import LogAPI
package import TLS

/// The certificate and host names for clients outside the cluster's network.
package struct ExternalSettings: Sendable {
  package let certificate: String
  package let key: String
  package let hosts: ExternalHosts
  /// This server's name among `hosts`.
  package let ownHost: String

  /// Nil if none of these settings is set.
  init?(reading read: SettingReader, nodeID: String) throws(ConfigurationError) {
    let keys: [String] = ["external.cert", "external.key", "external.hosts"]
    guard let given = keys.first(where: { !read.values[$0].text.isEmpty }) else { return nil }
    for key in keys {
      try read.check(key, !read.values[key].text.isEmpty, "must be set with \(given)")
    }
    certificate = read.values["external.cert"].text
    key = read.values["external.key"].text
    hosts = try Self.hosts(read)
    ownHost = hosts.host(of: nodeID) ?? ""
    try read.check(
      "external.hosts", !ownHost.isEmpty, "has no name for this server: add \(nodeID)=NAME")
  }

  private static func hosts(_ read: SettingReader) throws(ConfigurationError) -> ExternalHosts {
    let key: String = "external.hosts"
    var hosts = ExternalHosts()
    for entry in TypedText.words(read.values[key].text) {
      let parts: [String] = entry.split(separator: "=", maxSplits: 1).map { String($0) }
      let isPair: Bool = parts.count == 2
      let name: String = isPair ? parts[1] : entry.replacing(ExternalHosts.placeholder, with: "id")
      // A client does not say which IP address it has asked for (RFC 6066 section 3).
      try read.check(
        key, HostName.isValid(name),
        "\"\(entry)\" is not like <id>.log.example.com or node1=a.example.com: a DNS name, without a port"
      )
      let earlier: String? =
        isPair
        ? hosts.byServer.updateValue(name, forKey: parts[0]) : exchange(&hosts.pattern, with: entry)
      try read.check(
        key, earlier == nil,
        "\"\(entry)\" is a second name for the same server; write node1=a.example.com, node2=b.example.com"
      )
    }
    return hosts
  }
}
