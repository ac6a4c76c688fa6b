import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import Testing

@testable import DistlogClient

@Suite struct CursorKeeperTests {
  /// Handles CommitCursor as a server does. Drops the response to every second commit.
  private final class FakeCursor: Sendable {
    struct State {
      var cursor = CursorInfo()
      var requests = 0
    }

    let state = Mutex(State())

    var method: RPCMethod {
      RPCMethod(path: LogMethod.commitCursor.path, shape: .unary) { _ in
        Script { message, _, call in
          let request = try? CommitCursorRequest(serialized: message)
          guard let request else { return call.finish(Status(.invalidArgument, "")) }
          let answer = self.state.withLock { state -> CursorInfo? in
            state.requests += 1
            let isRepeated =
              request.metadata == state.cursor.metadata
              && request.nextOffset == state.cursor.nextOffset
            guard request.expectedRevision == state.cursor.revision else {
              return isRepeated ? state.cursor : nil
            }
            state.cursor.revision += 1
            state.cursor.nextOffset = request.nextOffset
            state.cursor.metadata = request.metadata
            return state.cursor
          }
          guard let answer else {
            return call.finish(Status(.failedPrecondition, "", reason: "REVISION_MISMATCH"))
          }
          guard self.state.withLock({ $0.requests }) % 2 == 0 else {
            return call.finish(Status(.aborted, "", reason: "OUTCOME_UNKNOWN"))
          }
          call.send(answer)
          call.finish(.ok)
        }
      }
    }
  }

  @Test(arguments: [CursorKeeper.Interval.records(1000), .records(1), .time(.milliseconds(1))])
  func `everything is committed at the end, although responses are lost`(
    interval: CursorKeeper.Interval
  ) async throws {
    let cursor = FakeCursor()
    try await ScriptedServer.with([cursor.method]) { client in
      let keeper = CursorKeeper(
        client, "c", in: "", at: Cursor(CursorInfo()), every: interval)
      for offset in 1...1500 as ClosedRange<UInt64> {
        try keeper.passed(offset)
        if offset % 500 == 0 { await Task.yield() }
      }
      try await keeper.flush()
    }
    #expect(cursor.state.withLock { $0.cursor.nextOffset } == 1500)
  }
}
