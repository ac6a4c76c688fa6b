import Jobs
import Testing

@Suite struct JobIDsTests {
  private let id = JobID(low: 1, high: 2)

  /// The job has ended at the time 40, when the queue ended at 10.
  private func end(_ id: JobID, freesID: Bool = false) -> JobIDs.End {
    .init(id, note: RecordPlace(offset: 0, bytes: 1), time: 40, logEnd: 10, freesID: freesID)
  }

  @Test func `an unfinished job drops others with its id, but not itself`() {
    var ids = JobIDs()
    #expect(!ids.drops(id, at: 3, written: 0))
    ids.add(id, at: 3)
    #expect(ids[id] == .unfinished(offset: 3))
    #expect(!ids.drops(id, at: 3, written: 0))
    #expect(ids.drops(id, at: 4, written: .max))
    #expect(!ids.drops(JobID(low: 1, high: 258), at: 4, written: 0))
  }

  @Test(arguments: [false, true])
  func
    `an ended job drops those written before its end, and within its window unless it frees its id`(
      _ freesID: Bool
    )
  {
    var ids = JobIDs()
    ids.add(id, at: 3)
    ids.add(end(id, freesID: freesID), of: 3, window: 60)
    #expect(ids.drops(id, at: 9, written: 500))
    #expect(ids.drops(id, at: 10, written: 99) == !freesID)
    #expect(!ids.drops(id, at: 10, written: 100))
  }

  @Test func `ids in one table survive its growth, and the removal of their neighbors`() {
    let all = (1...3_000 as ClosedRange<UInt64>).map {
      JobID(low: ($0 % 700) &* 0x9E37_79B9_7F4A_7C15, high: $0 << 8)
    }
    var ids = JobIDs()
    for (offset, id) in zip(UInt64(0)..., all) {
      ids.add(id, at: offset)
      if offset % 10 > 0 { ids.add(end(id), of: offset, window: 60) }
    }
    #expect(all.allSatisfy { ids[$0] != nil })
    while ids.endCount > 0 { ids.removeOldestEnd() }
    for (offset, id) in zip(UInt64(0)..., all) {
      #expect(ids[id] == (offset % 10 > 0 ? nil : .unfinished(offset: offset)))
    }
  }

  @Test func `an old end neither replaces nor removes a newer job with its id`() {
    var ids = JobIDs()
    ids.add(id, at: 20)
    ids.add(end(id), of: 3, window: 60)
    #expect(ids[id] == .unfinished(offset: 20))
    ids.removeOldestEnd()
    #expect(ids[id] == .unfinished(offset: 20) && ids.endCount == 0)
  }

  @Test func `a shorter window applies to earlier ends, and a longer one does not`() {
    var ids = JobIDs()
    let later = JobID(low: 7, high: 7)
    ids.add(end(id), of: 3, window: 60)
    ids.shortenWindows(to: 10)
    ids.shortenWindows(to: 500)
    ids.add(end(later), of: 4, window: 500)
    #expect([49, 50].map { ids.drops(id, at: 10, written: $0) } == [true, false])
    ids.removeOldestEnd()
    #expect([539, 540].map { ids.drops(later, at: 10, written: $0) } == [true, false])
  }

  @Test(arguments: [false, true])
  func `a job that takes an id supersedes the note that has blocked it`(_ freesID: Bool) {
    var ids = JobIDs()
    ids.add(end(id, freesID: freesID), of: 3, window: 60)
    #expect(ids.add(id, at: 20) == (freesID ? nil : end(id).note))
    #expect(ids.oldestEnd?.end.state == (freesID ? .freesID : .superseded))
  }

  @Test func `ends are forgotten in their order`() {
    var ids = JobIDs()
    let all = (1...3_000).map { JobID(low: $0 &* 0x9E37_79B9_7F4A_7C15, high: $0 % 3) }
    for id in all { ids.add(end(id), of: id.low, window: 60) }
    for id in all {
      #expect(ids.oldestEnd?.end == end(id) && ids[id] == .ended(end(id), until: 100))
      ids.removeOldestEnd()
      #expect(ids[id] == nil)
    }
    #expect(ids.oldestEnd == nil)
  }
}
