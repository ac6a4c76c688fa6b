import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Testing

@Suite struct RemovalEntryTests {
  @Test func `a removal that cannot be decoded is damage`() {
    for bytes in [[0, 1, 9], [0, 1, 0x80]] as [[UInt8]] {
      var change = LogChange(of: 1)
      change.removed = bytes
      let (batch, body) = (FrameBatch(), LogChanges([change]).serialized())
      batch.append(.logs, body, behind: LogTail(), term: 1, clock: 1)
      let isValid = PendingEntry(header: batch.last, body: body).invalidRemoval == nil
      #expect(isValid == (bytes[2] == 9))
    }
  }
}
