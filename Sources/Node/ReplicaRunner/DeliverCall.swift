import ClusterProtocol
import GRPCWire
import RPC
import Raft
import Replication

/// Receives a stream of Raft messages from another server.
final class DeliverCall: ServerCallHandler {
  private let runner: ReplicaRunner
  private let hello: PeerHello
  private let endpoint: RaftEndpoint

  init(_ runner: ReplicaRunner, _ hello: PeerHello, _ call: ServerCall, _ endpoint: RaftEndpoint) {
    self.runner = runner
    self.hello = hello
    self.endpoint = endpoint
    endpoint.opened(call) { call.finish(.stopping) }
    runner.note(.opened(hello.incarnation), of: hello.from)
    if let address = PeerAddress(hello.address) { runner.storeAddress(address, of: hello.from) }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    receive(message, on: call) { [UInt8](message)[...] }
  }

  func receive(
    _ message: UnsafeRawBufferPointer, on call: ServerCall, kept: () -> ArraySlice<UInt8>
  ) {
    var packet: Packet
    let traces: [String]
    do {
      var received: PeerMessage = PeerMessage()
      let place: Range<Int> = try received.mergeWithoutFrames(from: message)
      let frames = place.isEmpty ? [] : kept().dropFirst(place.lowerBound).prefix(place.count)
      packet = Packet(
        try received.message(), frames: frames, clock: received.clock,
        featureLevel: received.featureLevel,
        fitness: Fitness(bits: received.conditions).with(.incomplete, if: received.isIncomplete),
        space: SpaceReport(received))
      packet.clockUncertainty = received.clockUncertainty
      traces = received.traces
    } catch let error as PeerMessage.Fault {
      return call.fail(Status(.invalidArgument, "\(error.text), from \(hello.from)"))
    } catch {
      return call.fail(Status(.invalidArgument, "cannot decode the PeerMessage: \(error)"))
    }
    runner.receive(packet, from: hello.from, traces: traces)
  }

  func receiveEnd(on call: ServerCall) {
    close(call)
    call.send(DeliverResponse())
    call.finish()
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { close(call) }

  private func close(_ call: ServerCall) {
    endpoint.closed(call)
    runner.note(.closed(hello.incarnation), of: hello.from)
  }
}
