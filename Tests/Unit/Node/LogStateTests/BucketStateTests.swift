import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Testing

@Suite struct BucketStateTests {
  @Test func `the entries of an idle cluster call for no restore point`() throws {
    var state = ReplicatedState(tail: LogTail(), members: [])
    func apply(_ kind: FrameKind, _ body: [UInt8] = []) throws {
      let batch = FrameBatch()
      batch.append(kind, body, behind: state.tail, term: 1, clock: 1)
      state.apply(PendingEntry(header: batch.last, body: body))
      state = try ReplicatedState(serialized: state.serialized())
    }
    try apply(.noOperation)
    #expect(state.lacksRestorePoint)

    let bucket = BucketState(restorePoint: "first", index: 1, time: 1)
    var cursors = CursorsEntry()
    cursors.idleTime = 5
    try apply(.logs, LogChanges(bucket: bucket).serialized())
    try apply(.noOperation)
    try apply(.logs)
    try apply(.cursors, cursors.serialized())
    #expect(state.bucket == bucket)
    #expect(!state.lacksRestorePoint)

    var cursor = CursorState()
    (cursor.name, cursor.revision) = ("reader", 6)
    cursors.cursors = [cursor]
    try apply(.cursors, cursors.serialized())
    #expect(state.lacksRestorePoint)
  }
}
