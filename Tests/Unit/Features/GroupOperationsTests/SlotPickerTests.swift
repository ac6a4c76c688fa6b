import ClusterProtocol
import CommitLog
import LocalServer
import ReplicaAccess
import LogState
import Raft
import Testing

@testable import GroupOperations
@testable import LogOperations

@Suite(.timeLimit(.minutes(2))) struct SlotPickerTests {
  private static let end: UInt64 = 200

  /// Chunks of 7 records without keys, so that the slot of each is its offset modulo 4.
  private func chunks() async throws -> [SlotChunk] {
    var origin = GroupOrigin()
    (origin.logs, origin.slots) = (["default"], 4)
    var chunks: [SlotChunk] = []
    try await TestServer.with(features: groupFeatures) { server in
      try await server.append((0..<Self.end).map { "\($0)" })
      let reader = RunBatcher(LogReader(log: server.group.log, reach: .disk))
      let limits = RunBatcher.Limits(offset: Self.end, records: 7, bytes: 1 << 20)
      var cursor = LogCursor(nextOffset: 0)
      while cursor.nextOffset < Self.end {
        _ = try reader.read(&cursor, limits) { run in
          var chunk = SlotChunk(run.firstOffset..<run.endOffset)
          chunk.add(run, at: run.firstOffset, of: (0, "default"), GroupSource(origin))
          chunks.append(chunk)
        }
      }
    }
    return chunks
  }

  private func page(
    at positions: [UInt64], records: Int, bytes: Int = 1 << 20, _ chunks: [SlotChunk]
  ) -> SlotPage {
    let limits = BatchLimits(records: records, bytes: bytes)
    var picker = SlotPicker(slots: [0, 1, 2], at: positions, slotCount: 4, limits)
    while let position = picker.next(before: Self.end) {
      _ = picker.take(chunks[Int(position / 7)]) { _ in true }
    }
    return picker.page
  }

  @Test func `a slot advances over exactly the records that its page has`() async throws {
    let chunks = try await chunks()
    var random = SeededRandom(seed: 3)
    for _ in 0..<500 {
      let starts = (0..<3).map { _ in random.next() % (Self.end + 20) }
      let (records, bytes) = (Int(random.next() % 60) + 1, Int(random.next() % 2_000) + 1)
      let page = page(at: starts, records: records, bytes: bytes, chunks)
      for (slot, start) in starts.enumerated() {
        let got = zip(page.slots, page.recordPositions).filter { $0.0 == slot }.map(\.1)
        let passed = (start..<page.positions[slot]).filter { Int($0 % 4) == slot }
        #expect(got == passed, "seed 3, from \(starts)")
      }
      #expect(storedValues(page.bytes) == page.recordPositions.map { "\($0)" })
      #expect(page.slots.count <= records)
      #expect(page.bytes.count <= bytes || page.slots.count == 1)
      #expect(!page.slots.isEmpty || page.positions.allSatisfy { $0 >= Self.end })
    }
  }

  @Test func `a lagging slot shares the page with the others until it has caught up`() async throws
  {
    let chunks = try await chunks()
    #expect(page(at: [0, 80, 160], records: 8, chunks).slots == [0, 0, 0, 0, 1, 1, 2, 2])
    #expect(page(at: [0, 196, 200], records: 6, chunks).slots == [0, 0, 0, 1, 0, 0])
    #expect(page(at: [0, 4, 4], records: 7, chunks).recordPositions == [0, 4, 5, 6, 8, 9, 10])
  }
}
