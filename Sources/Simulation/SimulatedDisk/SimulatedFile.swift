import Glibc
import Synchronization

package import CommitLog

/// The contents of a simulated file, both in the page cache and on disk. Guarded by its own lock, except for writes
/// through a mapping, which tests do on one thread.
final class Inode: @unchecked Sendable {
  private enum Pending {
    case write(position: Int, bytes: [UInt8])
    case resize(Int)
  }

  private let mutex = Mutex(())
  private var memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 256, alignment: 16)
  private(set) var size = 0
  private var durable: [UInt8] = []
  private var pending: [Pending] = []
  /// Modification time, by the simulated disk's clock.
  private var modified: UInt64 = 0
  /// The byte range for which reads fail.
  var unreadable = 0..<0
  private var mappings = 0
  /// Number of `SimulatedFile`s.
  let opens = Atomic(0)
  var isMapped: Bool { mutex.withLock { _ in mappings > 0 } }
  /// Whether the file is mapped, or was since the last sync. Writes through a mapping are not in `pending`.
  private var hasMappedWrites = false
  /// Whether a sync failed. The page cache then contains writes that never reach the disk.
  private var isCacheStale = false
  /// The byte ranges of the last write, and of the last write that was synced.
  private var lastWrite = 0..<0
  private(set) var lastSyncedWrite = 0..<0

  init() { memory.initializeMemory(as: UInt8.self, repeating: 0) }

  private init(durable bytes: [UInt8]) {
    memory.initializeMemory(as: UInt8.self, repeating: 0)
    durable = bytes
    resize(bytes.count)
    memory.copyBytes(from: bytes)
  }

  deinit {
    memory.deallocate()
  }

  private func ensure(_ capacity: Int) {
    guard capacity > memory.count else { return }
    let larger = UnsafeMutableRawBufferPointer.allocate(
      byteCount: max(capacity, memory.count * 2), alignment: 16)
    // Without optimization, `initializeMemory` writes byte by byte.
    if let start = larger.baseAddress { memset(start, 0, larger.count) }
    larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[..<size]))
    precondition(mappings == 0, "a mapped file of the simulated disk grew beyond its mapping")
    memory.deallocate()
    memory = larger
  }

  private func resize(_ new: Int) {
    ensure(new)
    if new < size {
      UnsafeMutableRawBufferPointer(rebasing: memory[new..<size])
        .initializeMemory(as: UInt8.self, repeating: 0)
    }
    size = new
  }

  var modificationTime: UInt64 {
    get { mutex.withLock { _ in modified } }
    set { mutex.withLock { _ in modified = newValue } }
  }

  func write(_ pieces: [UnsafeRawBufferPointer], at position: Int, time: UInt64) {
    mutex.withLock { _ in
      modified = time
      var place = position
      for piece in pieces where piece.count > 0 {
        if place + piece.count > size { resize(place + piece.count) }
        UnsafeMutableRawBufferPointer(rebasing: memory[place..<place + piece.count])
          .copyMemory(from: piece)
        pending.append(.write(position: place, bytes: [UInt8](piece)))
        place += piece.count
      }
      lastWrite = position..<place
    }
  }

  func truncate(to new: Int, time: UInt64) {
    mutex.withLock { _ in
      modified = time
      resize(new)
      pending.append(.resize(new))
    }
  }

  func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int) -> Int {
    mutex.withLock { _ in
      let count = max(0, min(buffer.count, size - position))
      if count > 0 {
        buffer.copyMemory(
          from: UnsafeRawBufferPointer(rebasing: memory[position..<position + count]))
      }
      return count
    }
  }

  func map(_ length: Int) -> UnsafeMutableRawPointer? {
    mutex.withLock { _ in
      defer { mappings += 1 }
      // Map memory that cannot be accessed: as on a real disk, reading an unreadable page kills the process.
      guard unreadable.isEmpty else {
        return mmap(nil, length, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
      }
      ensure(length)
      hasMappedWrites = true
      return memory.baseAddress
    }
  }

  func unmap() { mutex.withLock { _ in mappings -= 1 } }

  /// Makes the page cache's contents durable.
  func sync() {
    mutex.withLock { _ in
      if hasMappedWrites {
        durable = [UInt8](memory[..<size])
        hasMappedWrites = mappings > 0
      } else {
        for change in pending { Inode.apply(change, to: &durable) }
      }
      pending.removeAll(keepingCapacity: true)
      lastSyncedWrite = lastWrite
    }
  }

  /// Simulates a failed sync: unsynced writes stay in the page cache as clean pages, and never reach the disk.
  func loseWrites() {
    mutex.withLock { _ in
      pending.removeAll()
      isCacheStale = true
    }
  }

  /// Drops clean pages, so that the next read comes from the disk.
  func dropCache() {
    mutex.withLock { _ in
      guard isCacheStale, mappings == 0 else { return }
      let (bytes, length) = (contentsAfterWriteback, size)
      isCacheStale = false
      resize(0)
      resize(max(length, bytes.count))
      memory.copyBytes(from: bytes)
    }
  }

  /// The contents that the disk has once all writes have reached it, except those that a failed sync has lost.
  private var contentsAfterWriteback: [UInt8] {
    guard isCacheStale, !hasMappedWrites else { return [UInt8](memory[..<size]) }
    var bytes = durable
    for change in pending { Inode.apply(change, to: &bytes) }
    return bytes
  }

  /// Flips bits of one byte, both in the page cache and on disk.
  func flip(_ position: Int, mask: UInt8) {
    mutex.withLock { _ in
      memory[position] ^= mask
      if position < durable.count { durable[position] ^= mask }
    }
  }

  var bytes: [UInt8] { mutex.withLock { _ in [UInt8](memory[..<size]) } }

  /// Replaces the contents, both in the page cache and on disk.
  func replace(_ bytes: [UInt8]) {
    mutex.withLock { _ in
      resize(bytes.count)
      memory.copyBytes(from: bytes)
      durable = bytes
      pending.removeAll()
    }
  }

  private static func apply(_ change: Pending, to bytes: inout [UInt8]) {
    switch change {
    case .resize(let size):
      if size < bytes.count {
        bytes.removeSubrange(size...)
      } else {
        // An array, because `repeatElement` is very slow in debug builds.
        bytes += [UInt8](repeating: 0, count: size - bytes.count)
      }
    case .write(let position, let content):
      if position + content.count > bytes.count {
        apply(.resize(position + content.count), to: &bytes)
      }
      bytes.replaceSubrange(position..<position + content.count, with: content)
    }
  }

  // MARK: Power

  func afterPowerCut(_ fate: CrashFate, _ random: inout some RandomNumberGenerator) -> Inode {
    mutex.withLock { _ in
      let bytes =
        switch fate {
        case .none: durable
        case .all: contentsAfterWriteback
        case .coin: hasMappedWrites ? randomSectors(&random) : randomPieces(&random)
        case .torn: hasMappedWrites ? randomSectors(&random) : torn(&random)
        }
      let inode = Inode(durable: bytes)
      inode.lastSyncedWrite = lastSyncedWrite
      inode.modified = modified
      inode.unreadable = unreadable
      return inode
    }
  }

  /// The contents of a mapped file after a power failure: each sector is old or new, at random.
  private func randomSectors(_ random: inout some RandomNumberGenerator) -> [UInt8] {
    var result = durable
    let current = [UInt8](memory[..<size])
    if random.below(2) == 0 { Inode.apply(.resize(size), to: &result) }
    for start in stride(from: 0, to: min(result.count, size), by: 512)
    where random.below(2) == 0 {
      let end = min(start + 512, result.count, size)
      result.replaceSubrange(start..<end, with: current[start..<end])
    }
    return result
  }

  /// The contents after a power failure. Size changes survive up to a random one, in order, as in a journal. Each
  /// written sector survives or not, at random.
  private func randomPieces(_ random: inout some RandomNumberGenerator) -> [UInt8] {
    var result = durable
    let sizesKept = random.below(pending.count + 1)
    for (number, change) in pending.enumerated() {
      switch change {
      case .resize: if number < sizesKept { Inode.apply(change, to: &result) }
      case .write(let position, let bytes):
        var start = 0
        while start < bytes.count {
          let end = min(bytes.count, start + 512 - (position + start) % 512)
          if random.below(2) == 0 {
            Inode.apply(
              .write(position: position + start, bytes: [UInt8](bytes[start..<end])), to: &result)
          }
          start = end
        }
      }
    }
    return result
  }

  private func torn(_ random: inout some RandomNumberGenerator) -> [UInt8] {
    var result = durable
    guard !pending.isEmpty else { return result }
    let last = random.below(pending.count)
    for change in pending[..<last] { Inode.apply(change, to: &result) }
    if case .write(let position, let bytes) = pending[last] {
      let part = Array(bytes.prefix(random.below(bytes.count + 1)))
      Inode.apply(.write(position: position, bytes: part), to: &result)
    }
    return result
  }
}

/// An open file of the simulated disk.
package final class SimulatedFile: DiskFile {
  package let path: String
  let inode: Inode
  private let disk: SimulatedDisk

  init(path: String, inode: Inode, disk: SimulatedDisk) {
    self.path = path
    self.inode = inode
    self.disk = disk
    inode.opens.add(1, ordering: .relaxed)
  }

  deinit { inode.opens.subtract(1, ordering: .relaxed) }

  package var sharing: FileSharing {
    guard disk.state.withLock({ $0.names.values.count { $0 === inode } }) == 1 else {
      return .linked
    }
    return inode.opens.load(ordering: .relaxed) > 1 || inode.isMapped ? .open : .exclusive
  }

  package func size() throws(CommitLogError) -> UInt64 { UInt64(inode.size) }
  package func modificationTime() throws(CommitLogError) -> UInt64 { inode.modificationTime }
  package func setModificationTime(_ time: UInt64) { inode.modificationTime = time }

  package func write(
    _ pieces: [UnsafeRawBufferPointer], at position: UInt64
  ) throws(CommitLogError) {
    try disk.count(path, "pwritev")
    let end = Int(position) + pieces.reduce(0) { $0 + $1.count }
    try disk.take(max(0, end - inode.size), path)
    inode.write(pieces, at: Int(position), time: disk.clock())
  }

  package func read(
    into buffer: UnsafeMutableRawBufferPointer, at position: UInt64, reach: Reach
  ) throws(CommitLogError) -> Int? {
    guard reach != .memory || disk.isCached() else { return nil }
    let wanted = Int(position)..<Int(position) + buffer.count
    guard !wanted.overlaps(inode.unreadable) else {
      throw .io(file: path, call: "pread", code: 5)
    }
    let count = inode.read(into: buffer, at: Int(position))
    disk.readCounter.add(bytes: count)
    return count
  }

  package func sync() throws(CommitLogError) {
    do throws(CommitLogError) {
      try disk.count(path, "fdatasync")
    } catch {
      // A failed sync loses the unsynced writes. After a simulated power failure, `CrashFate` decides about them
      // instead.
      if case .io(_, "power off", _) = error {} else { inode.loseWrites() }
      throw error
    }
    let lies = disk.state.withLock { state in
      state.syncs += 1
      return state.faults.ignoresSync
    }
    if !lies { inode.sync() }
  }

  package func truncate(to size: UInt64) throws(CommitLogError) {
    try disk.count(path, "ftruncate")
    try disk.take(min(0, Int(size) - inode.size), path)
    inode.truncate(to: Int(size), time: disk.clock())
  }

  package func reserve(from position: UInt64, to end: UInt64) throws(CommitLogError) -> Bool {
    try disk.count(path, "fallocate")
    guard Int(end) > inode.size else { return true }
    try disk.take(Int(end) - inode.size, path)
    inode.truncate(to: Int(end), time: disk.clock())
    return true
  }

  package func dropCache() { inode.dropCache() }

  package func map(_ length: Int) throws(CommitLogError) -> FileMapping {
    try disk.countOpen(path)
    guard let base = inode.map(length) else { throw .io(file: path, call: "mmap", code: 12) }
    let inode = inode
    return FileMapping(base: base, length: length, isResident: { [disk] _ in disk.isCached() }) {
      _, _ in inode.unmap()
    }
  }
}
