import ClusterProtocol
import Raft
import NIOCore
import Protobuf
import RPC
import Replication
import TLS

/// Three connections to another server: one for log entries and snapshots, one for calls of clients, and one for all other
/// messages, so that heartbeats and votes do not wait behind megabytes of entries. Confined to one event loop.
final class PeerLink {
  let address: PeerAddress
  private let urgent: PeerStream
  private let bulk: PeerStream
  /// The connection for calls that clients of this server make, and only the leader can run.
  private let calls: RPCChannel
  var workChannels: WorkChannels
  private var forwards: ForwardStream?
  private var spareWriter: WireWriter?

  /// - Parameters:
  ///   - tls: this server's client certificate; nil for plaintext.
  ///   - onEnd: called when a stream ends, with the reason, or nil if that was reported before. `isBulk`: it was the
  ///     stream for log entries and snapshots.
  init(
    _ hello: PeerHello, at address: PeerAddress, tls: TLSContext?, on eventLoop: any EventLoop,
    onEnd: @escaping (_ isBulk: Bool, String?) -> Void
  ) {
    self.address = address
    func stream(_ isBulk: Bool) -> PeerStream {
      PeerStream(
        RPCChannel(address.channel(tls), on: eventLoop), hello,
        maxBuffered: isBulk ? 64 << 20 : 1 << 20
      ) { onEnd(isBulk, $0) }
    }
    calls = RPCChannel(address.channel(tls), on: eventLoop)
    workChannels = WorkChannels(to: address, tls: tls, on: eventLoop)
    urgent = stream(false)
    bulk = stream(true)
    // The other server has a new certificate. `close` ends these reference cycles.
    urgent.channel.whenConnectionIsReplaced(urgent.renew)
    bulk.channel.whenConnectionIsReplaced(renewBulk)
  }

  private func renewBulk() {
    forwards.take()?.closeWhenAnswered()
    bulk.renew()
  }

  /// Sends a message. Drops it if there is no connection, because Raft repeats messages that matter.
  func send(_ packet: Packet, traces: [String]) {
    var message: PeerMessage = PeerMessage()
    message.set(packet.message)
    message.clock = packet.clock
    message.clockUncertainty = packet.clockUncertainty
    message.featureLevel = packet.featureLevel
    (message.conditions, message.isIncomplete) = (
      packet.fitness.bits, packet.fitness.has(.incomplete)
    )
    packet.space?.write(to: &message)
    if !traces.isEmpty { message.traces = traces }
    // Taken out, because a stream that ends can make the replica send again.
    var writer = spareWriter.take() ?? WireWriter(capacity: 256)
    writer.removeAll()
    message.write(to: &writer, beforeFrames: packet.frames.count)
    let stream: PeerStream = message.carriesFrames ? bulk : urgent
    writer.withUnsafeBytes { stream.send($0, followedBy: packet.frames) }
    spareWriter = consume writer
  }

  /// Sends waiting entries now, not at the end of this event loop tick.
  func flushEntries() { bulk.flush() }

  /// Passes on append requests to this server, which leads. `done` gets the result later, never during this call.
  func forward(
    _ message: ForwardedAppends, _ number: UInt64, then done: @escaping (ForwardResult) -> Void
  ) {
    var message = message
    message.number = number
    let stream = forwards.flatMap { $0.isOpen ? $0 : nil } ?? ForwardStream(on: bulk)
    forwards = stream
    stream.send(message, then: done)
  }

  /// The connection on which to pass on a call, and the metadata that the call needs.
  var forCalls: (channel: RPCChannel, metadata: [(String, String)]) {
    (calls, urgent.hello.metadata)
  }

  /// The connection for requests that are not Raft messages. They must be small, because heartbeats use it, too.
  var requestChannel: RPCChannel { urgent.channel }

  /// Reconnects. Once the server is reachable, reports the entries and snapshots that it has missed, so that Raft does not
  /// wait for a timeout to send them again.
  func keepOpen() {
    urgent.keepOpen()
    if isConnected { bulk.reportDropped() }
  }

  var isConnected: Bool { urgent.isConnected }

  /// Moves to new connections. The old ones finish what was sent on them, unless `context` rejects the other server.
  func replaceTLS(_ context: TLSContext) {
    urgent.renew()
    renewBulk()
    for channel in [urgent.channel, bulk.channel, calls] { channel.replaceTLS(context) }
    workChannels.replaceTLS(context)
  }

  func close() {
    urgent.close()
    bulk.close()
  }
}
