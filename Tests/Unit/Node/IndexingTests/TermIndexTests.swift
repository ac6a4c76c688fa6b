import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import Synchronization
import Terms
import Testing

@testable import Indexing

@Suite struct TermIndexTests {
  /// 50 records an entry, with 40 keys, and with one tag on all.
  private func filled(entries: Int, allRows: Int = 1_000) throws -> IndexedFolder {
    let folder: IndexedFolder = try IndexedFolder(seed: 1, allRows: allRows)
    for entry in 0..<entries {
      try folder.append((0..<50).map { [key((entry * 50 + $0) % 40), tag(0)] })
      folder.work()
    }
    return folder
  }

  /// How often a search reads the log's own files.
  private func reads(for terms: [RecordTerm], in folder: IndexedFolder) throws -> Int {
    let before: Int = folder.recordDisk.readCounter.statistics.reads
    let found: [UInt64] = try folder.find(terms)
    #expect(try found == folder.expected(terms))
    return folder.recordDisk.readCounter.statistics.reads - before
  }

  @Test(arguments: [false, true])
  func
    `an index on demand grows only when it is searched, and outlasts a restart in a compacted log`(
      compacts: Bool
    ) throws
  {
    let folder = try IndexedFolder(seed: 1)
    folder.change(1) {
      $0.settings = LogSettings()
      $0.settings?.compact = compacts ? 1 : 0
    }
    try folder.append((0..<300).map { [key($0 % 200)] })
    folder.work()
    #expect(folder.files.isEmpty)
    #expect(
      try [folder.latest(key(7)), folder.latest(key(150)), folder.latest(key(200))] == [
        207, 150, nil,
      ])
    try folder.append([[key(7)]])
    folder.work()
    #expect(!folder.files.isEmpty && folder.indexes.all[1]?.end == 300)
    #expect(try folder.latest(key(7)) == 300)
    try folder.restart()
    folder.work()
    #expect(folder.files.isEmpty != compacts)
    #expect(try folder.latest(key(7)) == 300)
  }

  @Test func `a look-up finds a key that is written again while retention deletes its record`()
    throws
  {
    let folder = try IndexedFolder(seed: 1)
    try folder.append([[key(0)], [key(1)]])
    var search = LatestSearch(key: key(0).bytes, in: 1, isTopic: false)
    let first = try folder.step(&search, reach: .memory)
    try folder.append([[key(0)]])
    folder.change(1) { $0.start = NamedLogStart(roughly: 2) }
    folder.work()
    let later = try [folder.step(&search, reach: .disk), folder.step(&search, reach: .disk)]
    #expect(first == nil && later == [nil, 2])
  }

  @Test func `writers slow down with the backlog, but a single record is not held`() {
    let delays = [0, 100_000, 200_000, 300_000, UInt64.max].map {
      WritePace.delay(of: 1_000, backlog: $0, isAwaited: false)
    }
    #expect(delays == [0, 0, 8_000_000, 32_000_000, 100_000_000])
    var pace = WritePace()
    #expect(pace.time(after: WritePace.delay(of: 1, backlog: 0, isAwaited: true), at: 0) == nil)
    let times = [8_000_000, 8_000_000, 5_000_000_000].map { pace.time(after: $0, at: 1_000_000) }
    #expect(times == [9_000_000, 17_000_000, 1_001_000_000])
  }

  @Test(arguments: UInt64(5)...10)
  func `a search finds what a full scan finds, whatever happens to the index`(seed: UInt64) throws {
    let folder: IndexedFolder = try IndexedFolder(seed: seed, logs: 3, allRows: 400)
    var random: SeededRandom = SeededRandom(seed: seed &+ 1_000)
    func term() -> RecordTerm {
      let number: Int = random.below(random.oneIn(2) ? 3 : 60)
      return random.oneIn(8) ? RecordTerm(.id, key(number).bytes) : tag(number)
    }
    for round in 0..<250 {
      let id: UInt64 = 1 + random.below(UInt64(3))
      let records: [[RecordTerm]] = (0...random.below(random.oneIn(6) ? 80 : 4)).map { _ in
        (random.oneIn(10) ? [] : [key(random.below(30))])
          + (0..<random.below(4)).map { _ in term() }
      }
      try folder.append(records, to: id)
      try disturb(folder, id, &random)
      folder.work(steps: random.below(6))
      let end: UInt64 = try folder.log(id).offsets.upperBound
      let first: UInt64 = random.oneIn(2) ? 0 : random.below(end)
      let offsets: Range<UInt64> =
        first..<(random.oneIn(2) ? end : first + random.below(end - first))
      let terms: [RecordTerm] = (0..<random.below(4)).map { _ in
        random.oneIn(2) ? key(random.below(32)) : term()
      }
      let isBackward: Bool = random.oneIn(2)
      let found: [UInt64] = try folder.find(
        terms, in: offsets, of: id, isBackward: isBackward, batch: [1, 7, .max][random.below(3)],
        bytes: random.oneIn(3) ? 300 : .max)
      let expected: [UInt64] = try folder.expected(terms, in: offsets, of: id)
      try #require(found == (isBackward ? expected.reversed() : expected), "round \(round)")
    }
    folder.disk.faults.capacity = nil
    // The first round frees the memory for which some logs wait.
    folder.work()
    #expect(folder.work() == .idle)
    let used: Int = folder.indexes.all.values.reduce(0) { $0 + $1.files.count }
    #expect(folder.files.count == used)
  }

  private func disturb(_ folder: IndexedFolder, _ id: UInt64, _ random: inout SeededRandom) throws {
    let offsets: Range<UInt64> = try folder.log(id).offsets
    let some: UInt64 = offsets.lowerBound + random.below(UInt64(offsets.count))
    let file: String? = folder.files.randomElement(using: &random)
    switch random.below(70) {
    case 0: folder.change(id) { $0.start = NamedLogStart(roughly: some) }
    case 1, 2, 3:
      let run: DeletionVector.Run = .init(some..<some + 1 + random.below(UInt64(60)), bytes: 0)
      folder.change(id) { $0.removed = DeletionVector([run]).encoded }
    case 4: try folder.restart()
    case 5: try folder.restart(after: CrashFate.allCases.randomElement(using: &random))
    case 6, 7: if let file { folder.disk.rot(file, within: 0..<Int.max, &random) }
    case 8:
      if let file { try? folder.disk.remove(file) }
      try folder.restart(after: .all)
    case 9: folder.disk.faults.capacity = folder.disk.used
    case 10, 11, 12: folder.disk.faults.capacity = nil
    case 13: folder.history += 1
    case 14, 15:
      var settings: LogSettings = LogSettings()
      settings.index = try folder.log(id).isIndexed && random.oneIn(2) ? -1 : 1
      folder.change(id) { $0.settings = settings }
    default: break
    }
  }

  @Test func `a history reads each of its records once, and no other, also after a restart`() throws
  {
    let folder: IndexedFolder = try filled(entries: 64)
    #expect(folder.files.count == 1)
    try folder.restart()
    // The first search also checks the segments' own indexes.
    _ = try reads(for: [key(2)], in: folder)
    #expect(try reads(for: [key(3)], in: folder) == 80)
    #expect(try reads(for: [key(40), tag(3)], in: folder) == 0)
  }

  @Test func `the rows of one term span pages, and are found in both directions`() throws {
    let folder: IndexedFolder = try filled(entries: 37)
    #expect(try folder.find([tag(0)], in: 700..<1_500, batch: 100) == Array(700..<1_500))
    #expect(try folder.find([tag(0)], isBackward: true) == Array(0..<1_850).reversed())
  }

  @Test func `a damaged file is reported and rebuilt`() throws {
    let folder: IndexedFolder = try filled(entries: 4)
    let path: String = try #require(folder.files.first)
    var bytes: [UInt8] = folder.disk.bytes(of: path)
    bytes[100] ^= 1
    folder.disk.setBytes(bytes, of: path)
    #expect(try folder.find([tag(0)]) == Array(0..<200))
    folder.work()
    let notes: [String] = folder.notes.lines.withLock { $0 }
    #expect(
      notes == [
        "\(path): a page of an index file is damaged; the index is rebuilt from the records"
      ])
    #expect(folder.files.count == 1 && folder.files != [path])
  }

  @Test func `the files of another history, and of a deleted log, are removed`() throws {
    let folder: IndexedFolder = try filled(entries: 4)
    let before: [String] = folder.files
    folder.history = 5
    try folder.restart()
    folder.work()
    #expect(!folder.files.isEmpty && Set(folder.files).isDisjoint(with: before))
    folder.change(1) { $0.deletes = true }
    try folder.restart()
    folder.work()
    #expect(folder.files == [])
  }

  @Test func `the rows of deleted records leave the disk`() throws {
    let folder: IndexedFolder = try filled(entries: 16)
    folder.change(1) { $0.start = NamedLogStart(roughly: 790) }
    folder.work()
    #expect(folder.indexes.all[1]?.files.map(\.summary.rows) == [20])
    try folder.restart()
    #expect(try reads(for: [tag(0)], in: folder) == 10)
  }

  @Test func `a sweep rebuilds a file that it lacks the space to rewrite`() throws {
    let folder = try IndexedFolder(seed: 1, tableRows: 100)
    for first in stride(from: 0, to: 6_400, by: 100) {
      try folder.append((first..<first + 100).map { [key($0)] })
      folder.work()
    }
    let before = folder.files
    let bytes = before.reduce(0) { $0 + folder.disk.bytes(of: $1).count }
    folder.disk.volume = .init(size: bytes * 5 / 4)
    folder.change(1) { $0.removed = DeletionVector([.init(7..<8, bytes: 1)]).encoded }
    let entry = try folder.log(1).entry
    _ = folder.indexes.sweep(asOf: entry)
    folder.work()
    #expect(folder.indexes.sweep(asOf: entry).done == entry)
    #expect(folder.notes.lines.withLock { $0.contains { $0.contains("a sweep lacks the space") } })
    #expect(try folder.find([key(7), key(8), key(6_399)]) == [8, 6_399])
  }

  @Test func `an index says that it lacks space until it has some`() throws {
    let folder = try IndexedFolder(seed: 1)
    folder.disk.volume = .init(size: 100)
    try folder.append((0..<200).map { [key($0)] })
    folder.work()
    #expect(folder.indexes.delays == [1: .lacksSpace])
    folder.disk.volume = nil
    folder.work()
    #expect(folder.indexes.delays.isEmpty)
  }

  @Test func `on a full disk the index waits within its memory, and searches scan the rest`() throws
  {
    let folder: IndexedFolder = try filled(entries: 0, allRows: 300)
    folder.disk.volume = .init(size: 1_000)
    for _ in 0..<10 {
      try folder.append((0..<50).map { [key($0), tag(0)] })
      folder.work()
    }
    #expect(folder.work() == .resting)
    #expect(try folder.find([key(9)], isBackward: true) == folder.expected([key(9)]).reversed())
    #expect(folder.indexes.all[1]?.end == 150 && folder.files == [])
    folder.disk.volume = nil
    #expect(folder.work() == .idle)
    #expect(folder.indexes.all[1]?.files.last?.offsets.upperBound == 500)
  }

  @Test func `many small indexes together stay within the memory`() throws {
    let folder: IndexedFolder = try IndexedFolder(seed: 1, logs: 100, allRows: 400)
    for id: UInt64 in 1...100 {
      try folder.append((0..<10).map { [key($0)] }, to: id)
      #expect(folder.work() == .idle)
      #expect(folder.indexes.memory.openRows <= 200)
    }
    for id: UInt64 in 1...100 { #expect(try folder.find([key(4)], of: id) == [4]) }
  }

  @Test func `merges keep files few, and rewrite each row seldom`() {
    var (files, rewritten, most): ([UInt64], UInt64, Int) = ([], 0, 0)
    var random: SeededRandom = SeededRandom(seed: 1)
    for _ in 0..<1_500 {
      files.append(1_000 + random.below(UInt64(60)))
      while case .merge(let places) = MergePolicy.choose(
        among: files.map { .init(rows: $0, bytes: $0, records: $0, remaining: $0) }, space: { .max }
      ) {
        files.replaceSubrange(places, with: [files[places].reduce(0, +)])
        rewritten += files[places.lowerBound]
      }
      most = max(most, files.count)
    }
    #expect(most <= 18 && rewritten <= 5 * files.reduce(0, +), "\(most) files, \(rewritten) rows")
  }
}
