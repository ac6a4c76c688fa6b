package import Logging
package import NIOCore
import Synchronization

/// Limits a port without TLS to clients on this machine and in given networks.
package final class PlaintextFilter: Sendable {
  private static let loopback: [IPNetwork] = ["127.0.0.0/8", "::1"].compactMap { IPNetwork($0) }
  private static let reportEvery: TimeAmount = .seconds(10)

  private let networks: [IPNetwork]
  private let logger: Logger
  private let nextReport: Mutex<NIODeadline> = Mutex(.distantPast)

  package init(_ networks: [IPNetwork], _ logger: Logger) {
    self.networks = Self.loopback + networks
    self.logger = logger
  }

  /// Call this in the initializer of a new channel: the error then closes it before anything is read.
  package func admit(_ channel: any Channel) throws(ChannelError) {
    let address: String = ServerConnectionInfo.address(of: channel)
    let host = String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)])
    if networks.contains(where: { $0.contains(host) }) { return }
    nextReport.withLock { next in
      guard NIODeadline.now() >= next else { return }
      next = .now() + Self.reportEvery
      logger.warning(
        "refused a connection without TLS: its address is not in plaintext.networks",
        metadata: ["peer": "\(address)", "port": "\(channel.localAddress?.port ?? 0)"])
    }
    throw .operationUnsupported
  }
}
