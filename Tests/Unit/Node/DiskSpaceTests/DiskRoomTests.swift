import CommitLog
import Testing

@testable import Maintenance
@testable import Replication

@Suite struct DiskRoomTests {
  private let freeSpace = FreeSpace()

  private func level(_ free: UInt64, of total: UInt64, before: FreeSpace.Level) -> FreeSpace.Level {
    // In MiB.
    SpacePlan(freeSpace, total: total << 20, segmentBytes: 4_096, checkpointBytes: 0)
      .level(free: free << 20, before: before)
  }

  @Test func `rule 39: a free-space threshold is a share of the disk, up to a maximum`() {
    #expect(freeSpace.full.bytes(of: 100 << 30) == 2 << 30)
    #expect(freeSpace.full.bytes(of: 10_000) == 300)
    #expect(freeSpace.low.bytes(of: 1 << 40) == 10 << 30)
    #expect(level(300, of: 10_000, before: .enough) == .low)
    #expect(level(299, of: 10_000, before: .enough) == .full)
    #expect(level(1000, of: 10_000, before: .enough) == .enough)
    #expect(level(999, of: 10_000, before: .enough) == .low)
  }

  @Test func `rule 39: the thresholds leave free space to pack a segment`() {
    func mebibytes(disk: UInt64, segment: Int = 64 << 20) -> [UInt64] {
      let marks = FreeSpace(packingSegmentsOf: segment)
      return [marks.full, marks.low].map { $0.bytes(of: disk) >> 20 }
    }
    #expect(mebibytes(disk: 1 << 30) == [128, 192])
    #expect(mebibytes(disk: 64 << 20) == [16, 24])
    #expect(mebibytes(disk: 1 << 40) == [2048, 10240])
    #expect(mebibytes(disk: 1 << 40, segment: 4 << 30) == [8192, 12288])
  }

  @Test func `rule 39: a level ends when the free space exceeds its threshold by a quarter`() {
    #expect(level(374, of: 10_000, before: .full) == .full)
    #expect(level(375, of: 10_000, before: .full) == .low)
    #expect(level(1249, of: 10_000, before: .low) == .low)
    #expect(level(1249, of: 10_000, before: .full) == .low)
    #expect(level(1250, of: 10_000, before: .low) == .enough)
    #expect(level(1250, of: 10_000, before: .full) == .enough)
  }

  @Test func `if the system does not report the free space, it counts as enough`() {
    #expect(SpaceLedger().level == .enough)
    #expect(DiskSpace("/nonexistent").total == 0)
    #expect(DiskSpace("/").total > 0)
  }
}
