import ReplicaRunner
import LogAPI
package import RPC

/// Who may use the ports that listen beyond loopback without TLS.
package struct PlaintextSettings: Sendable {
  package let networks: [IPNetwork]
  /// The server's own host names at such an HTTP port, in lower case; nil if there is no such port.
  package let httpHosts: [String]?
  /// Tells operators that plain text is on.
  package let notice: String

  /// Nil if there is no such port.
  init?(reading read: SettingReader, for server: AgentConfiguration) throws(ConfigurationError) {
    networks = try Self.networks(read)
    var ports: [String] = []
    if !server.usesHTTPS, server.listenHTTP?.isLoopback == false {
      ports.append("http")
      let own: [PeerAddress?] = [server.advertised, server.listenHTTP, server.kafka?.advertised]
      httpHosts = own.compactMap { $0?.host.lowercased() }
    } else {
      httpHosts = nil
    }
    if let kafka = server.kafka, !kafka.usesTLS, !kafka.listen.isLoopback { ports.append("kafka") }
    guard let first = ports.first else {
      if !networks.isEmpty {
        read.refuse(
          "plaintext.networks",
          "limits only ports beyond loopback with http.tls or kafka.tls off, and there is none: remove it"
        )
      }
      return nil
    }
    try read.check(
      "\(first).tls", !networks.isEmpty,
      "off is possible only if listen.\(first) is a loopback address, or if plaintext.networks names the clients' networks"
    )
    let listeners: String = ports.map { "listen.\($0)" }.joined(separator: " and ")
    let sources: String = networks.map(\.description).joined(separator: ", ")
    notice =
      "plain text is on at \(listeners) for \(sources): records, passwords and tokens cross the network unencrypted"
    read.warn("plaintext.networks", notice)
  }

  private static func networks(_ read: SettingReader) throws(ConfigurationError) -> [IPNetwork] {
    let key: String = "plaintext.networks"
    let words: [String] = read.isOff(key) ? [] : TypedText.words(read.values[key].text)
    for word in words {
      try read.check(
        key, IPNetwork(word) != nil,
        "\"\(word)\" is not a network's first address and prefix length, such as 10.1.0.0/16 or fd00::/8"
      )
    }
    return words.compactMap { IPNetwork($0) }
  }
}
