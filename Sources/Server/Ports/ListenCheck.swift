import Glibc
import ReplicaRunner
import NIOCore
package import Settings

/// Finds out whether a server could listen on its addresses, without disturbing one that does.
package struct ListenCheck {
  /// The addresses on which a program listens now. That may be this server.
  package private(set) var inUse: [String] = []

  package init(_ configuration: AgentConfiguration) throws(ListenError) {
    let listeners: [(key: String, address: PeerAddress?)] = [
      ("listen.rpc", configuration.listen), ("listen.http", configuration.listenHTTP),
      ("listen.kafka", configuration.kafka?.listen), ("listen.health", configuration.listenHealth),
    ]
    var earlier: [(key: String, address: SocketAddress)] = []
    for case (let key, let address?) in listeners {
      let resolved: SocketAddress
      do {
        resolved =
          try (try? SocketAddress(ipAddress: address.host, port: address.port))
          ?? .makeAddressResolvingHost(address.host, port: address.port)
        if try !Self.isFree(resolved) { inUse.append("\(address)") }
      } catch {
        throw ListenError(address, error)
      }
      if let other = earlier.first(where: { Self.overlap($0.address, resolved) }) {
        throw ListenError(address, ConfigurationError("\(other.key) and \(key) have the same port"))
      }
      earlier.append((key, resolved))
    }
  }

  /// With SO_REUSEADDR, a socket that does not listen keeps no server from the address (socket(7)).
  private static func isFree(_ address: SocketAddress) throws -> Bool {
    let descriptor: Int32 = socket(address.protocol.rawValue, Int32(SOCK_STREAM.rawValue), 0)
    guard descriptor >= 0 else {
      let error = IOError(errnoCode: errno, reason: "socket")
      guard error.errnoCode == EAFNOSUPPORT, address.ipAddress == "::" else { throw error }
      return try isFree(SocketAddress(ipAddress: "0.0.0.0", port: address.port ?? 0))
    }
    defer { close(descriptor) }
    var isOn: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
    let code: Int32 = address.withSockAddr { bind(descriptor, $0, socklen_t($1)) == 0 ? 0 : errno }
    guard code == 0 || code == EADDRINUSE else { throw IOError(errnoCode: code, reason: "bind") }
    return code == 0
  }

  private static func overlap(_ one: SocketAddress, _ other: SocketAddress) -> Bool {
    guard one.port == other.port, one.port != 0 else { return false }
    let hosts: [String?] = [one.ipAddress, other.ipAddress]
    return one == other || hosts.contains("::")
      || hosts.contains("0.0.0.0") && one.protocol == other.protocol
  }
}
