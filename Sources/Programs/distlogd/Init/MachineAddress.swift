import ClientProgram
import Foundation
import ReplicaRunner
import LogAPI

/// Parses and checks the addresses that go into certificates and configuration files.
enum MachineAddress {
  /// Parses lists of `host` and `host:port`.
  static func parse(_ lists: [String], defaultPort: Int) throws -> [PeerAddress] {
    let words = lists.flatMap { TypedText.words($0) }
    guard !words.isEmpty else { throw refusal("the list of servers is empty") }
    return try words.map { word in
      let address = PeerAddress(word) ?? PeerAddress(host: word, port: defaultPort)
      return PeerAddress(host: try host(address.host), port: address.port)
    }
  }

  /// The one spelling of an IP address or a host name (RFC 1123 section 2.1).
  static func host(_ text: String, allowsWildcard: Bool = false) throws -> String {
    let hasBrackets = text.hasPrefix("[") && text.hasSuffix("]")
    if let address = numeric(hasBrackets ? String(text.dropFirst().dropLast()) : text) {
      guard address != "0.0.0.0", address != "::" else {
        throw refusal("\(text) is not an address that others can connect to")
      }
      return address
    }
    let name = text.lowercased().dropLast(text.hasSuffix(".") ? 1 : 0)
    let labels = name.dropFirst(allowsWildcard && name.hasPrefix("*.") ? 2 : 0)
      .split(separator: ".", omittingEmptySubsequences: false)
    guard name.utf8.count <= 253, labels.allSatisfy(isLabel),
      labels.last?.allSatisfy(\.isNumber) == false
    else { throw refusal("\(text.debugDescription) is not a host name or IP address") }
    return String(name)
  }

  /// Throws unless servers at these addresses, which also open `ports`, can be one cluster.
  static func check(_ addresses: [PeerAddress], ports: [Int]) throws {
    var hosts: Set<String> = []
    for address in addresses {
      guard hosts.insert(address.host).inserted else {
        throw refusal(
          "two servers have the host \(address.host); on one machine, use 127.0.0.1,127.0.0.2,127.0.0.3"
        )
      }
      guard Set(ports + [address.port]).count > ports.count else {
        throw refusal("\(address) needs different ports for gRPC, HTTP, Kafka and health")
      }
    }
    if let local = hosts.filter(Loopback.contains).min(), !hosts.allSatisfy(Loopback.contains) {
      throw refusal("other machines cannot connect to \(local)")
    }
  }

  private static func refusal(_ message: String) -> ProgramFailure {
    ProgramFailure(.usage, code: .usage, message, hint: "`distlogd init --help` has examples")
  }

  private static func isLabel(_ label: Substring) -> Bool {
    (1...63).contains(label.count) && label.first != "-" && label.last != "-"
      && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
  }

  private static func numeric(_ text: String) -> String? {
    let family = text.contains(":") ? AF_INET6 : AF_INET
    var binary = in6_addr()
    guard inet_pton(family, text, &binary) == 1 else { return nil }
    return withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(INET6_ADDRSTRLEN)) {
      inet_ntop(family, &binary, $0.baseAddress, socklen_t($0.count)).map { String(cString: $0) }
    }
  }
}
