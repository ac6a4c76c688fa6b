import DiskPlanner
import Testing

@Suite struct RuleTests {
  private func disk(_ pressure: CleaningPressure, _ files: (LogFile.Kind, UInt64)...) -> ModelDisk {
    var disk = ModelDisk()
    disk.terms.pressure = pressure
    for (kind, percent) in files { disk.add(kind, livePercent: percent) }
    return disk
  }

  @Test func `a full disk links a live segment to reach a dead one`() throws {
    var disk = disk(.full, (.segment, 100), (.segment, 10))
    disk.unused = 0
    let expected = [
      "counts the file of the entries 1...10: a segment has dead records",
      "counts the file of the entries 11...20: a segment has dead records",
      "links the segment of the entries 1...10: a segment has dead records",
      "copies the file of the entries 11...20: a segment has dead records",
      "copies the file of the entries 1...10: it is not compressed",
      "waits for records to die or grow old",
    ]
    #expect(try disk.run().map(\.description) == expected)
  }

  @Test func `the planner says how much space a copy lacks`() throws {
    var disk = disk(.full, (.sortedPack, 50), (.sortedPack, 25))
    (disk.unused, disk.reserve) = (1_000, 30_000)
    #expect(try disk.run().last == .wait(.space(1_128)))
  }

  @Test(arguments: [CleaningPressure.low, .high])
  func `segments stay for a follower until the disk is nearly full`(_ pressure: CleaningPressure)
    throws
  {
    var disk = disk(pressure, (.segment, 0))
    disk.terms.needed = 5
    #expect(try disk.run().last == .wait(pressure == .low ? .follower : .nothing))
    #expect(disk.files[0].isPack == (pressure == .high))
  }

  @Test func `files that need counting again and again do not hold up compression`() {
    var layout = disk(.low, (.sortedPack, 90), (.segment, 90)).layout
    let other = LogFile(.sortedPack, 1...1, bytes: 4 * ModelDisk.segment)
    _ = layout.goesOn(after: .counted(other, other.bytes))
    #expect(CleaningPlanner(layout).next == .step(.copy(layout.files[1], .noLarger), .compression))
  }

  @Test
  func
    `packs are not merged on a follower that could not read the result, nor into the last space`()
    throws
  {
    let cases: [(ahead: UInt64?, unused: UInt64, files: Int)] = [
      (nil, 30_000, 1), (99, 30_000, 2), (nil, 20_000, 2),
    ]
    for (ahead, unused, files) in cases {
      var disk = disk(.full)
      for _ in 0..<2 { disk.add(.sortedPack, livePercent: 100, bytes: 5_000) }
      (disk.terms.ahead, disk.unused) = (ahead, unused)
      _ = try disk.run()
      #expect(disk.files.count == files)
    }
  }

  @Test func `the oldest files are evicted as far as they are uploaded`() {
    let layout = disk(
      .none, (.sortedPack, 100), (.segment, 100), (.segment, 100), (.openSegment, 100)
    ).layout
    func step(keeping count: UInt64, uploaded: UInt64) -> EvictionStep? {
      .evicting(from: layout, localBytes: count * ModelDisk.segment, uploaded: uploaded)
    }
    #expect(step(keeping: 4, uploaded: 40) == nil)
    #expect(step(keeping: 2, uploaded: 40) == .evict(through: 20))
    #expect(step(keeping: 0, uploaded: 40) == .evict(through: 30))
    #expect(step(keeping: 0, uploaded: 19) == .evict(through: 10))
    #expect(step(keeping: 0, uploaded: 9) == .awaitUpload(through: 10))
  }

  @Test func `a snapshot skips only a gap that is evicted, and not committed here`() {
    func admits(isGap: Bool = true, _ skippable: Range<UInt64>?) -> Bool {
      PackCoverage(floor: 11, lastPacked: 40, faults: [(21...30, isGap)], skippable: skippable)
        .admitsSnapshot(through: 40)
    }
    #expect(admits(21..<31))
    #expect(
      ![admits(nil), admits(22..<31), admits(21..<30), admits(isGap: false, 21..<31)].contains(true)
    )
  }

  @Test func `after a full disk, the segments that a follower has needed are freed, too`() throws {
    var disk = disk(.none, (.segment, 0))
    disk.isSweeping = true
    disk.terms.needed = 5
    #expect(try disk.run() == [.wait(.follower)] && !CleaningPlanner(disk.layout).isSwept)
    disk.terms.needed = .max
    _ = try disk.run()
    #expect(disk.files[0].isPack && CleaningPlanner(disk.layout).isSwept)
  }
}
