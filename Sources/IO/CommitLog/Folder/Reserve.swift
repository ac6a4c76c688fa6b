import Synchronization

/// What a file of the reserve is for.
package enum ReserveSlot: String, CaseIterable, Sendable {
  case checkpoint = "reserve"
  /// The files `identity` and `meta`, and packs with next to no records.
  case small = "reserve-small"
  case pack = "reserve-pack"
  /// The index and the store of a new segment.
  case index = "reserve-index"
  case entries = "reserve-entries"
  /// Blocks for the folder itself, which a new name may need. `LinuxDisk` frees them.
  case names = "reserve-names"
}

/// How many files were taken from the reserve, and how many of them became part of a segment.
package typealias ReserveUses = (all: Int, forEntries: Int)

/// Files of zeros that keep the disk space which freeing space needs (docs/disk-space.md). When the disk refuses a new file, one
/// of these is renamed and overwritten instead. So its blocks are never free for another program to take.
///
/// Invariant: a file with the name of a slot has only zeros, also after a power cut.
package final class Reserve<D: Disk>: Sendable {
  package typealias Sizes = [ReserveSlot: UInt64]

  /// Begins the second name of a file that the log has removed.
  private static var freedPrefix: String { "reserve-freed-" }
  /// Every slot gets this much before any gets more: enough to commit a deletion.
  private static var firstBytes: UInt64 { 16 << 10 }
  /// Smaller files are of no use.
  private static var leastBytes: UInt64 { 128 }

  private static var forCleaning: [ReserveSlot] { [.small, .pack] }

  private let disk: D
  private let folder: String
  private let isEnabled: Bool
  /// The sizes of the files. Held while they change; taken after the writer's lock.
  private let sizes: Mutex<Sizes>
  private let lacksSpace: Atomic<Bool>
  private let uses = Atomic(0)
  private let usesForEntries: Atomic<Int> = Atomic(0)
  /// The size of the removed file that becomes the one for packs when its last reader has closed it.
  private let awaited: Atomic<UInt64> = Atomic(0)
  private let total = Atomic<UInt64>(0)

  init(_ disk: D, in folder: String, isEnabled: Bool) {
    (self.disk, self.folder, self.isEnabled) = (disk, folder, isEnabled)
    sizes = Mutex([:])
    lacksSpace = Atomic(isEnabled)
  }

  /// As of the last `refill` or use.
  package var held: Sizes { sizes.withLock { $0 } }
  /// The sum of `held` after the last `refill`. Never waits for the disk.
  package var bytes: UInt64 { total.load(ordering: .relaxed) }
  /// The largest pack that `create` can make without free space.
  package var largestFile: UInt64 {
    held.filter { Self.forCleaning.contains($0.key) }.values.max() ?? 0
  }
  package var isComplete: Bool { !lacksSpace.load(ordering: .relaxed) }
  /// How many files were taken from the reserve.
  package var timesUsed: Int { uses.load(ordering: .relaxed) }
  package var counts: ReserveUses { (timesUsed, usesForEntries.load(ordering: .relaxed)) }

  /// By how much the reserve grows when readers have closed a removed file.
  package func awaitedBytes(for wanted: Sizes, _ held: Sizes) -> UInt64 {
    let size: UInt64 = min(awaited.load(ordering: .relaxed), wanted[.pack] ?? 0)
    return size - min(size, held[.pack] ?? 0)
  }

  /// A smaller file fits in the room for commands. For it, the file for packs is neither cut nor left short: another
  /// program could take the rest.
  private static func isLarge(_ bytes: UInt64, for space: UInt64) -> Bool { bytes > space / 8 }

  private func path(_ slot: ReserveSlot) -> String { folder + "/" + slot.rawValue }

  func has(_ slot: ReserveSlot) -> Bool { isEnabled && disk.exists(path(slot)) }

  // MARK: Using

  /// Gives a file of the reserve the name `new`. Throws `diskFull` if there is none.
  /// - Parameter name: as for `Disk.create`.
  func take(_ slot: ReserveSlot, as new: String, named name: String) throws(CommitLogError)
    -> D.File
  {
    try sizes.withLock { (sizes) throws(CommitLogError) in
      guard has(slot) else { throw .diskFull(file: name) }
      let file = try disk.open(path(slot), named: name)
      try disk.rename(path(slot), to: new)
      sizes[slot] = nil
      lacksSpace.store(true, ordering: .relaxed)
      uses.add(1, ordering: .relaxed)
      if slot == .entries || slot == .index { usesForEntries.add(1, ordering: .relaxed) }
      try disk.syncFolder(folder)
      return file
    }
  }

  /// Creates the file `new` in the log's folder, with `bytes` zeros that have their disk space: on a full disk, from
  /// the smallest file of the reserve that is large enough. Entries and checkpoints keep theirs.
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
      let slot = try sizes.withLock { (sizes) throws(CommitLogError) -> ReserveSlot in
        let slots = (Self.forCleaning + (isCheckpoint ? [.checkpoint] : [])).filter(has).sorted {
          (sizes[$0] ?? 0) < (sizes[$1] ?? 0)
        }
        guard let slot = slots.first(where: { sizes[$0] ?? 0 >= bytes }) ?? slots.last else {
          throw error
        }
        // The file stays in the reserve if it is too small and cannot grow.
        let spare = try disk.open(path(slot))
        if case let size = try spare.size(), size < bytes {
          try spare.allocate(from: size, to: bytes)
        }
        return slot
      }
      let file = try take(slot, as: new, named: name ?? new)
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
  func replaces(unwritten bytes: UInt64) -> Bool {
    has(.entries) && held[.entries] ?? 0 >= min(bytes, Self.firstBytes)
  }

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
    while disk.exists("\(folder)/\(Self.freedPrefix)\(number)") { number += 1 }
    return "\(folder)/\(Self.freedPrefix)\(number)"
  }

  private func freedPaths() throws(CommitLogError) -> [String] {
    try disk.names(in: folder).filter { $0.hasPrefix(Self.freedPrefix) }.map { folder + "/" + $0 }
  }

  /// Brings the files to the `wanted` sizes: with free space, and then with removed files. The rest of those is freed.
  /// - Parameter checkpointBytes: the size of the next checkpoint, which may be much less than its slot.
  package func refill(to wanted: Sizes, checkpointBytes: UInt64) throws(CommitLogError) {
    try sizes.withLock { (sizes) throws(CommitLogError) in
      func isShort(_ sizes: Sizes) -> Bool { wanted.contains { sizes[$0.key] ?? 0 < $0.value } }
      guard isEnabled, !isComplete || sizes != wanted || !wanted.keys.allSatisfy(has) else {
        return
      }
      defer { total.store(sizes.values.reduce(0, +), ordering: .relaxed) }
      lacksSpace.store(true, ordering: .relaxed)
      for slot in ReserveSlot.allCases {
        sizes[slot] = has(slot) ? try disk.open(path(slot)).size() : nil
      }
      let freed = try freedPaths()
      try resize(&sizes, to: wanted, awaitsFile: !freed.isEmpty)
      awaited.store(0, ordering: .relaxed)
      if !freed.isEmpty {
        let inUse = isShort(sizes) ? try reuse(freed, &sizes, for: wanted, checkpointBytes) : []
        for path in try freedPaths() where !inUse.contains(path) { try disk.remove(path) }
        try resize(&sizes, to: wanted, awaitsFile: awaitedBytes(for: wanted, sizes) > 0)
        guard inUse.isEmpty else { return }
      }
      lacksSpace.store(isShort(sizes), ordering: .relaxed)
    }
  }

  /// Gives the files their sizes, as far as the free space goes.
  /// - Parameter awaitsFile: whether a removed file may become the one for packs. That one then leaves the last space to commits.
  private func resize(_ sizes: inout Sizes, to wanted: Sizes, awaitsFile: Bool)
    throws(CommitLogError)
  {
    let before = sizes
    for slot in ReserveSlot.allCases where sizes[slot] ?? 0 > wanted[slot] ?? 0 {
      if let size = wanted[slot] {
        try disk.open(path(slot)).truncate(to: size)
      } else {
        try disk.remove(path(slot))
      }
      sizes[slot] = wanted[slot]
    }
    let missing = wanted.reduce(0) { $0 + $1.value - (sizes[$1.key] ?? 0) }
    let isScarce: Bool = free < 2 * missing
    for most in isScarce ? [Self.firstBytes, .max] : [.max] {
      for slot in ReserveSlot.allCases where !(slot == .pack && isScarce && awaitsFile) {
        let (size, goal) = (sizes[slot] ?? 0, min(most, wanted[slot] ?? 0))
        guard size < goal, case let end = size + min(goal - size, free), end > size,
          end >= min(goal, Self.leastBytes)
        else { continue }
        sizes[slot] = try grow(slot, from: size, to: end)
      }
    }
    if sizes != before { try disk.syncFolder(folder) }
  }

  private var free: UInt64 {
    let space = disk.space(of: folder)
    return space.total == 0 ? .max : space.free
  }

  /// Returns the size that the file has afterwards; nil if there is none.
  private func grow(_ slot: ReserveSlot, from size: UInt64, to end: UInt64) throws(CommitLogError)
    -> UInt64?
  {
    do throws(CommitLogError) {
      let file = size > 0 ? try disk.open(path(slot)) : try disk.create(path(slot))
      try file.allocate(from: size, to: end)
      try file.sync()
      return end
    } catch {
      guard case .diskFull = error else { throw error }
      // The new end may be a hole.
      if size > 0 {
        try disk.open(path(slot)).truncate(to: size)
      } else if has(slot) {
        try disk.remove(path(slot))
      }
      return size > 0 ? size : nil
    }
  }

  /// Puts removed files in the place of missing and smaller ones. Returns those that would fit, but that a reader has open.
  private func reuse(
    _ freed: [String], _ sizes: inout Sizes, for wanted: Sizes, _ checkpointBytes: UInt64
  )
    throws(CommitLogError) -> [String]
  {
    // A power cut must not bring back the old name of a file that is overwritten.
    try disk.syncFolder(folder)
    var files: [(path: String, size: UInt64)] = []
    for path in freed {
      let file = try disk.open(path)
      if file.sharing != .linked, case let size = try file.size(), size >= Self.leastBytes {
        files.append((path, size))
      } else {
        // At once: after a crash, the file's other name may be among these, too.
        try disk.remove(path)
      }
    }
    var inUse: [String] = []
    for slot in [ReserveSlot.checkpoint, .pack, .small, .entries, .index, .names] {
      let (size, goal) = (sizes[slot] ?? 0, wanted[slot] ?? 0)
      files.sort { $0.size < $1.size }
      // A file that is only a little short does not take what a missing one needs.
      guard size < (slot == .checkpoint ? min(goal, checkpointBytes) : goal / 2) else { continue }
      // The last checkpoint is smaller than the goal, and does for the next unless the state has grown.
      let fitting =
        slot == .checkpoint
        ? files.firstIndex { $0.size >= checkpointBytes }
          ?? files.lastIndex { $0.size >= checkpointBytes / 2 }
        : files.firstIndex { $0.size >= goal } ?? files.indices.last
      guard let best = fitting, files[best].size > size else { continue }
      let found = files.remove(at: best)
      let file = try disk.open(found.path)
      guard file.sharing == .exclusive else {
        inUse.append(found.path)
        if slot == .pack, Self.isLarge(found.size, for: goal) {
          awaited.store(found.size, ordering: .relaxed)
        }
        continue
      }
      do throws(CommitLogError) {
        if found.size > goal { try file.truncate(to: goal) }
        try file.writeZeros(from: 0, to: min(goal, found.size))
      } catch .diskFull {
        // A copy-on-write file system needs new space even for this. Removing the file frees its own.
        continue
      }
      try file.sync()
      if has(slot) {
        let aside = unusedFreedPath()
        try disk.rename(path(slot), to: aside)
        files.append((aside, size))
      }
      try disk.rename(found.path, to: path(slot))
      try disk.syncFolder(folder)
      sizes[slot] = min(goal, found.size)
    }
    return inUse
  }
}
