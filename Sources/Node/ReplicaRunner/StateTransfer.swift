package import ClusterProtocol
package import CommitLog
import GRPCWire
import Maintenance
import ReplicaAccess
package import LogState
import NIOCore
import Protobuf
import RPC
import Replication

extension PeerClient {
  /// Gets the replicated state (`ReplicatedState`) from another server, because this one cannot compute it: some of
  /// its own data is lost. Asks `peers` one after the other until `install` accepts a state. Returns false if it
  /// accepts none.
  package func transferState(
    _ request: StateRequest, from peers: [PeerAddress],
    install: (ReplicatedState) async throws(CommitLogError) -> Bool
  ) async throws(CommitLogError) -> Bool {
    for peer in peers {
      guard let state = await state(request, of: peer) else { continue }
      if try await install(state) { return true }
    }
    return false
  }

  func state(_ request: StateRequest, of peer: PeerAddress, timeout: Duration = .seconds(60)) async
    -> ReplicatedState?
  {
    var bytes: [UInt8] = []
    do {
      try await stream(.state, request.serialized(), at: peer, timeout: timeout) { response in
        guard let chunk = try? StateChunk(serialized: response),
          chunk.checkpoint.count <= Checkpoint.maxBytes - bytes.count
        else {
          bytes = []
          return false
        }
        bytes += chunk.checkpoint
        return true
      }
      return bytes.isEmpty ? nil : try ReplicatedState(serialized: bytes)
    } catch {
      // Without a result, the caller asks the next server.
      return nil
    }
  }
}

/// Sends the replicated state to another server in chunks of 1 MiB, as flow control permits.
final class StateCall: ServerCallHandler {
  private static let chunkBytes = 1 << 20

  private let runner: ReplicaRunner
  private var rest: ArraySlice<UInt8> = []

  init(_ runner: ReplicaRunner) { self.runner = runner }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    let request: StateRequest
    switch StateRequest.decoded(message) {
    case .failure(let status): return call.finish(status)
    case .success(let decoded): request = decoded
    }
    let bound = NIOLoopBound((self, call), eventLoop: call.eventLoop)
    Task { [runner] in
      let applied = runner.status.appliedIndex
      let state = await runner.attempt(on: runner.maintenanceThread) {
        (disk) throws(CommitLogError) in
        try disk.checkpointer.answer(request, applied: applied)?.serialized()
      }
      // If the call has ended, `begin` has no effect.
      bound.eventLoop.execute { bound.value.0.begin(state, bound.value.1) }
    }
  }

  private func begin(_ result: Result<[UInt8]?, CommitLogError>, _ call: ServerCall) {
    switch result {
    case .success(let bytes?):
      rest = bytes[...]
      readyToSend(on: call)
    case .success(nil):
      call.finish(Status(.notFound, "this server's log ends before the requested state"))
    case .failure(let error): call.finish(Status(.dataLoss, "\(error)"))
    }
  }

  func readyToSend(on call: ServerCall) {
    guard !rest.isEmpty else { return }
    var chunk = StateChunk()
    chunk.checkpoint = Array(rest.prefix(Self.chunkBytes))
    rest = rest.dropFirst(Self.chunkBytes)
    call.send(chunk)
    if rest.isEmpty { call.finish() }
  }
}
