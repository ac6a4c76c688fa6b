import Synchronization

/// The sizes that the files of a `Reserve` should have.
package struct ReserveSizes: Sendable, Equatable {
  /// For the store of a new segment.
  package var entries: UInt64
  /// For a checkpoint. It is one of `others`.
  package private(set) var checkpoint: UInt64
  /// The largest is first.
  fileprivate var others: [UInt64]

  package init(entries: UInt64 = 0, checkpoint: UInt64 = 0, others: [UInt64] = []) {
    (self.entries, self.checkpoint) = (entries, checkpoint)
    self.others = (others + [checkpoint]).filter { $0 > 0 }.sorted(by: >)
  }

  package var total: UInt64 { others.reduce(entries, +) }
}

/// The names of the reserve's files. A server adopts all files that begin with `reserve`, whichever version has named them.
/// So a full disk keeps its reserve through an upgrade.
package enum ReserveName {
  private static let prefix: String = "reserve-freed-"
  private static let suffix: String = ".zeros"

  package static func isPart(_ name: String) -> Bool { name.hasPrefix("reserve") }
  static func freed(_ number: Int) -> String { prefix + String(number) }
  static func zeros(_ number: Int) -> String { freed(number) + suffix }

  /// Nil unless it is a file of zeros.
  package static func number(of name: String) -> Int? {
    name.hasSuffix(suffix) ? Int(name.dropFirst(prefix.count).dropLast(suffix.count)) : nil
  }
}

/// How many files were taken from the reserve, and how many of them became part of a segment.
package typealias ReserveUses = (all: Int, forEntries: Int)

/// Numbered files of zeros that keep the disk space which freeing space needs (docs/disk-space.md). When the disk refuses a new
/// file, the smallest of these that is large enough is renamed and overwritten instead. Removing one would not do: another
/// program could take its blocks, and ext4 gives none out while root has used those that are kept for it.
///
/// The files differ only in size. The first is left to the log's entries, which take no other store, and one that holds a
/// checkpoint is left to checkpoints. `refill` replaces what was taken: from the free space, or else with files that the log removes.
///
/// Invariant: a numbered file has only zeros, also after a power cut.
package final class Reserve<D: Disk>: Sendable {
  private typealias Spare = (number: Int, size: UInt64)

  private struct Files {
    var sizes: [Int: UInt64] = [:]
    var wanted: ReserveSizes = ReserveSizes()
    /// The size of the next checkpoint, which may be much less than its file.
    var checkpointBytes: UInt64 = 0

    /// All but the first, the smallest first.
    var pool: [Spare] {
      sizes.filter { $0.key > 0 }.map { ($0.key, $0.value) }.sorted { ($0.1, $0.0) < ($1.1, $1.0) }
    }

    var forCheckpoint: Spare? {
      pool.last { $0.size <= wanted.checkpoint && 2 * $0.size >= checkpointBytes }
    }

    var forOthers: [Spare] { pool.filter { $0.number != forCheckpoint?.number } }
    /// An entry takes at least 96 bytes in a store, and 12 in its index.
    var forIndex: Spare? { forOthers.last { $0.size <= wanted.entries / 8 } }

    /// Each file with the size that it should have, the largest goal first. A missing file has the size 0, a surplus one the goal 0.
    var goals: [(number: Int, size: UInt64, goal: UInt64)] {
      var files: [Spare] = pool.reversed()
      for number in 1... where sizes[number] == nil {
        guard files.count < wanted.others.count else { break }
        files.append((number, 0))
      }
      var all: [(number: Int, size: UInt64, goal: UInt64)] = zip(
        files, wanted.others + files.map { _ in 0 }
      ).map { ($0.number, $0.size, $1) }
      all.insert((0, sizes[0] ?? 0, wanted.entries), at: all.count { $0.2 >= wanted.entries })
      return all
    }

    var missing: UInt64 { goals.reduce(0) { $0 + $1.goal - min($1.goal, $1.size) } }
  }

  /// Every file gets this much before any gets more: enough to commit a deletion.
  private static var firstBytes: UInt64 { 16 << 10 }
  /// Smaller files are of no use.
  private static var leastBytes: UInt64 { 128 }

  private let disk: D
  private let folder: String
  private let isEnabled: Bool
  /// Held while the files change; taken after the writer's lock.
  private let files: Mutex<Files> = Mutex(Files())
  private let lacksSpace: Atomic<Bool>
  private let uses = Atomic(0)
  private let usesForEntries: Atomic<Int> = Atomic(0)
  private let awaited: Atomic<UInt64> = Atomic(0)
  private let total = Atomic<UInt64>(0)

  init(_ disk: D, in folder: String, isEnabled: Bool) {
    (self.disk, self.folder, self.isEnabled) = (disk, folder, isEnabled)
    lacksSpace = Atomic(isEnabled)
  }

  /// The size of all files, and of those that entries and a checkpoint would get, as of the last `refill` or use.
  package var held: (all: UInt64, entries: UInt64, checkpoint: UInt64) {
    files.withLock { ($0.sizes.values.reduce(0, +), $0.sizes[0] ?? 0, $0.forCheckpoint?.size ?? 0) }
  }
  /// The size of all files after the last `refill`. Never waits for the disk.
  package var bytes: UInt64 { total.load(ordering: .relaxed) }
  /// By how much the reserve grows when readers have closed a removed file.
  package var awaitedBytes: UInt64 { awaited.load(ordering: .relaxed) }
  /// The largest pack that `create` can make without free space.
  package var largestFile: UInt64 { files.withLock { $0.forOthers.last?.size ?? 0 } }
  package var isComplete: Bool { !lacksSpace.load(ordering: .relaxed) }
  /// How many files were taken from the reserve.
  package var timesUsed: Int { uses.load(ordering: .relaxed) }
  package var counts: ReserveUses { (timesUsed, usesForEntries.load(ordering: .relaxed)) }
  var hasIndex: Bool { files.withLock { $0.forIndex != nil } }

  /// A smaller file fits in the margin. For it, a large one is neither cut nor left short: another program could take the rest.
  private static func isLarge(_ bytes: UInt64, for space: UInt64) -> Bool { bytes > space / 8 }

  private func path(_ number: Int) -> String { folder + "/" + ReserveName.zeros(number) }

  private func scan(_ files: inout Files) throws(CommitLogError) {
    var sizes: [Int: UInt64] = [:]
    for number in isEnabled ? try disk.names(in: folder).compactMap(ReserveName.number) : [] {
      sizes[number] = try disk.open(path(number)).size()
    }
    files.sizes = sizes
  }

  // MARK: Using

  /// Gives the name `new` to the file that `choose` returns, which first grows to `bytes`. Throws `diskFull` if there is none.
  /// - Parameter name: as for `Disk.create`.
  private func take(
    as new: String, named name: String, bytes: UInt64? = nil, _ choose: (Files) -> Int?
  ) throws(CommitLogError) -> D.File {
    try files.withLock { (files) throws(CommitLogError) in
      try scan(&files)
      guard let number = choose(files), let size = files.sizes[number] else {
        throw .diskFull(file: name)
      }
      let file = try disk.open(path(number), named: name)
      // The file stays in the reserve if it is too small and cannot grow.
      if let bytes, size < bytes { try file.allocate(from: size, to: bytes) }
      try disk.rename(path(number), to: new)
      files.sizes[number] = nil
      lacksSpace.store(true, ordering: .relaxed)
      uses.add(1, ordering: .relaxed)
      if bytes == nil { usesForEntries.add(1, ordering: .relaxed) }
      try disk.syncFolder(folder)
      return file
    }
  }

  func takeStore(as new: String, named name: String) throws(CommitLogError) -> D.File {
    try take(as: new, named: name) { _ in 0 }
  }

  func takeIndex(as new: String) throws(CommitLogError) -> D.File {
    try take(as: new, named: new) { ($0.forIndex ?? $0.forOthers.first)?.number }
  }

  /// Creates the file `new` in the log's folder, with `bytes` zeros that have their disk space: on a full disk, from the reserve.
  /// - Parameter prefersReserve: whether to leave the unused space to commits, if the file would take much of it.
  package func create(
    _ new: String, named name: String? = nil, bytes: UInt64, isCheckpoint: Bool = false,
    prefersReserve: Bool = false
  ) throws(CommitLogError) -> D.File {
    do throws(CommitLogError) {
      if prefersReserve, bytes <= largestFile, Self.isLarge(bytes, for: max(free, largestFile)) {
        throw .diskFull(file: new)
      }
      return try disk.create(new, named: name, bytes: bytes)
    } catch {
      guard case .diskFull = error else { throw error }
      let file = try take(as: new, named: name ?? new, bytes: bytes) { (files: Files) -> Int? in
        let spares: [Spare] = isCheckpoint ? files.pool : files.forOthers
        return (spares.first { $0.size >= bytes } ?? spares.last)?.number
      }
      try file.truncate(to: bytes)
      return file
    }
  }

  /// Whether the open segment must keep its disk space: another program could take what it frees, and a deletion may have no other.
  func isScarce(_ options: CommitLog.Options) -> Bool {
    guard !isComplete else { return false }
    let space: DiskSpace = disk.space(of: folder)
    return space.total > 0 && space.free < options.indexBytes
  }

  /// Whether the file for entries can commit a deletion, or is no smaller than what the open segment has left.
  func replaces(unwritten bytes: UInt64) -> Bool { held.entries >= min(bytes, Self.firstBytes) }

  // MARK: Refilling

  /// Call before a file is removed or replaced. While the reserve is incomplete, a second name keeps its space until `refill`.
  package func claim(_ path: String) {
    guard !isComplete, disk.exists(path) else { return }
    try? disk.link(path, to: unusedFreedPath())
  }

  package func remove(_ path: String) throws(CommitLogError) {
    claim(path)
    try disk.remove(path)
  }

  private func unusedFreedPath() -> String {
    var number = 0
    while disk.exists(folder + "/" + ReserveName.freed(number)) { number += 1 }
    return folder + "/" + ReserveName.freed(number)
  }

  private func freedPaths() throws(CommitLogError) -> [String] {
    try disk.names(in: folder).filter {
      ReserveName.isPart($0) && ReserveName.number(of: $0) == nil
    }
    .map { folder + "/" + $0 }
  }

  /// Brings the files to the `wanted` sizes: with free space, and then with removed files. The rest of those is freed.
  /// - Parameter checkpointBytes: the size of the next checkpoint.
  package func refill(to wanted: ReserveSizes, checkpointBytes: UInt64) throws(CommitLogError) {
    try files.withLock { (files) throws(CommitLogError) in
      let isAsWanted: Bool = isComplete && files.wanted == wanted
      (files.wanted, files.checkpointBytes) = (wanted, checkpointBytes)
      guard isEnabled, !isAsWanted || !files.sizes.keys.sorted().map(path).allSatisfy(disk.exists)
      else {
        return
      }
      defer { total.store(files.sizes.values.reduce(0, +), ordering: .relaxed) }
      lacksSpace.store(true, ordering: .relaxed)
      try scan(&files)
      let freed = try freedPaths()
      try resize(&files, awaitsFile: !freed.isEmpty)
      awaited.store(0, ordering: .relaxed)
      if !freed.isEmpty {
        let inUse = files.missing > 0 ? try reuse(freed, &files) : []
        for path in try freedPaths() where !inUse.contains(path) { try disk.remove(path) }
        try resize(&files, awaitsFile: awaitedBytes > 0)
        guard inUse.isEmpty else { return }
      }
      lacksSpace.store(files.missing > 0, ordering: .relaxed)
    }
  }

  /// Gives the files their sizes, as far as the free space goes.
  /// - Parameter awaitsFile: whether a removed file may fill a gap. The last space is then left to commits.
  private func resize(_ files: inout Files, awaitsFile: Bool) throws(CommitLogError) {
    let before: [Int: UInt64] = files.sizes
    for (number, size, goal) in files.goals where size > goal {
      if goal > 0 {
        try disk.open(path(number)).truncate(to: goal)
      } else {
        try disk.remove(path(number))
      }
      files.sizes[number] = goal > 0 ? goal : nil
    }
    let isScarce: Bool = free < 2 * files.missing
    for most in isScarce ? [Self.firstBytes, .max] : [.max] {
      // Entries need little of their file for a deletion, and cleaning all of the others.
      let goals =
        files.goals.reversed().filter { $0.number > 0 } + files.goals.filter { $0.number == 0 }
      for (number, size, whole) in goals where number == 0 || !(isScarce && awaitsFile) {
        let goal: UInt64 = min(most, whole)
        guard size < goal, case let end = size + min(goal - size, free), end > size,
          end >= min(goal, Self.leastBytes)
        else { continue }
        files.sizes[number] = try grow(number, from: size, to: end)
      }
    }
    if files.sizes != before { try disk.syncFolder(folder) }
  }

  private var free: UInt64 {
    let space = disk.space(of: folder)
    return space.total == 0 ? .max : space.free
  }

  /// Returns the size that the file has afterwards; nil if there is none.
  private func grow(_ number: Int, from size: UInt64, to end: UInt64) throws(CommitLogError)
    -> UInt64?
  {
    do throws(CommitLogError) {
      let file = size > 0 ? try disk.open(path(number)) : try disk.create(path(number))
      try file.allocate(from: size, to: end)
      try file.sync()
      return end
    } catch {
      guard case .diskFull = error else { throw error }
      // The new end may be a hole.
      if size > 0 {
        try disk.open(path(number)).truncate(to: size)
      } else if disk.exists(path(number)) {
        try disk.remove(path(number))
      }
      return size > 0 ? size : nil
    }
  }

  /// Puts removed files in the place of missing and smaller ones. Returns those that would fit, but that a reader has open.
  private func reuse(_ freed: [String], _ files: inout Files) throws(CommitLogError) -> [String] {
    // A power cut must not bring back the old name of a file that is overwritten.
    try disk.syncFolder(folder)
    var found: [(path: String, size: UInt64)] = []
    for path in freed {
      let file = try disk.open(path)
      if file.sharing != .linked, case let size = try file.size(), size >= Self.leastBytes {
        found.append((path, size))
      } else {
        // At once: after a crash, the file's other name may be among these, too.
        try disk.remove(path)
      }
    }
    var inUse: [String] = []
    // The first small taker would use up a single file, as that of version 1.0. So it is cut, and the others get its rest.
    let isSingle: Bool = files.pool.isEmpty && found.count == 1 && files.wanted.checkpoint > 0
    for place in 0...files.wanted.others.count {
      let (number, size, goal) = files.goals[place]
      if isSingle, goal > files.wanted.checkpoint { continue }
      found.sort { $0.size < $1.size }
      // A file that is only a little short does not take what a missing one needs.
      guard size < (goal == files.wanted.checkpoint ? min(goal, files.checkpointBytes) : goal / 2),
        let best = found.firstIndex(where: { $0.size >= goal }) ?? found.indices.last,
        found[best].size > size
      else { continue }
      let (old, length): (String, UInt64) = found.remove(at: best)
      let file = try disk.open(old)
      guard file.sharing == .exclusive else {
        inUse.append(old)
        if number > 0, Self.isLarge(length, for: goal) {
          awaited.store(max(awaitedBytes, min(length, goal, files.missing)), ordering: .relaxed)
        }
        continue
      }
      do throws(CommitLogError) {
        if length > goal { try file.truncate(to: goal) }
        try file.writeZeros(from: 0, to: min(goal, length))
      } catch .diskFull {
        // A copy-on-write file system needs new space even for this. Removing the file frees its own.
        continue
      }
      try file.sync()
      // The shorter file stays, and moves on to the next smaller goal.
      let unused: Int = (1...).first { files.sizes[$0] == nil } ?? 0
      if number == 0, size > 0 {
        try disk.rename(path(0), to: path(unused))
        files.sizes[unused] = files.sizes.removeValue(forKey: 0)
      }
      let new: Int = number == 0 ? 0 : unused
      try disk.rename(old, to: path(new))
      try disk.syncFolder(folder)
      files.sizes[new] = min(goal, length)
    }
    return inUse
  }
}
