import ClusterProtocol
import NIOCore
import RPC
import Synchronization
import TLS

/// The connections to the leader for the workers of queues. Each worker holds a stream while it waits, so there are as many
/// as they need, and other calls do not share them. Confined to one event loop.
struct WorkChannels {
  /// A connection, and the number of its calls.
  final class Shared: Sendable {
    let channel: RPCChannel
    fileprivate let calls: Atomic<Int> = Atomic(0)

    fileprivate init(_ channel: RPCChannel) { self.channel = channel }

    /// Ends a call that `take` has counted. Any thread.
    func release() { calls.subtract(1, ordering: .relaxed) }
  }

  /// A server allows 256 streams on a connection.
  private static let callsPerChannel: Int = 240
  /// Beyond these, calls wait for a stream.
  private static let maxChannels: Int = 256

  private let address: PeerAddress
  private let eventLoop: any EventLoop
  private var tls: TLSContext?
  private var all: [Shared] = []

  init(to address: PeerAddress, tls: TLSContext?, on eventLoop: any EventLoop) {
    (self.address, self.tls, self.eventLoop) = (address, tls, eventLoop)
  }

  /// Counts a call on the first connection with a free stream, so that busy workers share its writes.
  mutating func take() -> Shared {
    var free: Shared? = all.first { $0.calls.load(ordering: .relaxed) < Self.callsPerChannel }
    if all.count == Self.maxChannels { free = free ?? all.randomElement() }
    let shared: Shared = free ?? Shared(RPCChannel(address.channel(tls), on: eventLoop))
    if free == nil { all.append(shared) }
    shared.calls.add(1, ordering: .relaxed)
    return shared
  }

  mutating func replaceTLS(_ context: TLSContext) {
    tls = context
    for shared in all { shared.channel.replaceTLS(context) }
  }
}
