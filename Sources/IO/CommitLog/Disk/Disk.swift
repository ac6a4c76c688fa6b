import Synchronization

/// The file operations that a log needs. Production code uses the real disk; tests use a simulated one that loses
/// unsynced writes and injects errors. Generic code avoids the cost of dynamic dispatch.
package protocol Disk: Sendable {
  associatedtype File: DiskFile
  /// A held file lock, which is released on deinit.
  associatedtype Lock: AnyObject & Sendable

  /// Counts reads from files; access through memory mappings is not counted.
  var readCounter: ReadCounter { get }

  /// Creates the folder and its missing parents, accessible only to their owner.
  func makeFolder(_ path: String) throws(CommitLogError)
  func exists(_ path: String) -> Bool
  /// Why a backup cannot be restored at the path `folder`; nil if that is a folder, or does not exist.
  func reasonAgainstRestoring(_ folder: String) -> String?
  /// The names of all files and folders in `folder`, sorted.
  func names(in folder: String) throws(CommitLogError) -> [String]
  /// Creates an empty file that only its owner can access, and replaces any existing one. Errors mention the path
  /// `name`, which the file gets later by a rename.
  func create(_ path: String, named name: String) throws(CommitLogError) -> File
  func open(_ path: String, named name: String) throws(CommitLogError) -> File
  /// Gives a file a second name, which must be unused.
  func link(_ path: String, to newPath: String) throws(CommitLogError)
  /// The space of the file system that holds `folder`.
  func space(of folder: String) -> DiskSpace
  /// Renames a file or folder. Replaces any file or empty folder at `newPath`.
  func rename(_ path: String, to newPath: String) throws(CommitLogError)
  func remove(_ path: String) throws(CommitLogError)
  /// Removes an empty folder.
  func removeFolder(_ path: String) throws(CommitLogError)
  /// Keeps `folder` open, so that `syncFolder` does not need a free file descriptor later.
  func keepFolderOpen(_ folder: String) throws(CommitLogError)
  /// Syncs `folder`. This makes created, renamed and removed names in it durable.
  func syncFolder(_ folder: String) throws(CommitLogError)
  /// Throws if any thread's sync of this folder has failed since `keepFolderOpen`. All later syncs of it fail then, too.
  func checkFolder(_ folder: String) throws(CommitLogError)
  /// Locks the lock file at `path` of the data folder `folder`; throws `locked` if another process holds the lock.
  func lock(_ path: String, folder: String) throws(CommitLogError) -> Lock
}

extension Disk {
  package func reasonAgainstRestoring(_ folder: String) -> String? { nil }

  package func checkFolder(_ folder: String) throws(CommitLogError) {}

  package func create(_ path: String) throws(CommitLogError) -> File {
    try create(path, named: path)
  }

  /// Creates a file of `bytes` zeros that have their disk space. A full disk leaves none.
  package func create(_ path: String, named name: String? = nil, bytes: UInt64)
    throws(CommitLogError) -> File
  {
    let file = try create(path, named: name ?? path)
    do throws(CommitLogError) {
      try file.allocate(from: 0, to: bytes)
    } catch {
      if case .diskFull = error { try remove(path) }
      throw error
    }
    return file
  }

  package func open(_ path: String) throws(CommitLogError) -> File { try open(path, named: path) }
}

/// Counts the read calls and the bytes read from a disk's files.
package final class ReadCounter: Sendable {
  private let readCount = Atomic<Int>(0)
  private let byteCount = Atomic<Int>(0)

  package init() {}

  package func add(bytes: Int) {
    readCount.add(1, ordering: .relaxed)
    byteCount.add(bytes, ordering: .relaxed)
  }

  package var statistics: ReadStatistics {
    ReadStatistics(
      reads: readCount.load(ordering: .relaxed), bytes: byteCount.load(ordering: .relaxed))
  }
}

package struct ReadStatistics: Sendable, Equatable {
  package var reads: Int
  package var bytes: Int
}

/// Who else can read an open file.
package enum FileSharing: Sendable {
  case exclusive
  /// It is open or mapped elsewhere.
  case open
  /// It has another name, or the system cannot tell.
  case linked
}

package protocol DiskFile: AnyObject, Sendable {
  var path: String { get }
  var sharing: FileSharing { get }
  func size() throws(CommitLogError) -> UInt64
  /// Time of the last write to the file, ns since 1970, by the machine's clock.
  func modificationTime() throws(CommitLogError) -> UInt64
  /// Sets the modification time. Does nothing if the process lacks the permission.
  func setModificationTime(_ time: UInt64)
  /// Writes `pieces` one after the other, starting at the byte `position`.
  func write(_ pieces: [UnsafeRawBufferPointer], at position: UInt64) throws(CommitLogError)
  /// Reads from `position` until `buffer` is full or the file ends, and returns the number of bytes. Returns nil if
  /// `reach` is `memory` and the data is not in the page cache.
  func read(
    into buffer: UnsafeMutableRawBufferPointer, at position: UInt64, reach: Reach
  ) throws(CommitLogError) -> Int?
  /// Makes contents and size durable (fdatasync). Never throws `diskFull`: a failed sync must not be retried.
  func sync() throws(CommitLogError)
  func truncate(to size: UInt64) throws(CommitLogError)
  /// Extends the file to `end` with zeros, and reserves disk space for them. Returns false if the file system cannot
  /// reserve space; later writes may then find the disk full.
  @discardableResult
  func reserve(from position: UInt64, to end: UInt64) throws(CommitLogError) -> Bool
  /// Drops the file's clean pages from the page cache, so that the next read comes from the disk.
  func dropCache()
  /// Begins to load these bytes into the page cache, without waiting.
  func prefetch(_ bytes: Range<UInt64>)
  /// Maps `length` bytes, which may exceed the file's size. Only bytes within the file may be accessed.
  func map(_ length: Int) throws(CommitLogError) -> FileMapping
}

extension DiskFile {
  package func prefetch(_ bytes: Range<UInt64>) {}

  /// Runs `body` to overwrite damaged bytes, then syncs. Keeps the modification time, which retention relies on.
  func repair(
    _ body: () throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    let time = try modificationTime()
    try body()
    try sync()
    setModificationTime(time)
  }

  /// Fills the whole buffer; throws `corrupt` if the file is too short.
  package func readExactly(
    into buffer: UnsafeMutableRawBufferPointer, at position: UInt64
  ) throws(CommitLogError) {
    let count = try read(into: buffer, at: position, reach: .disk) ?? 0
    guard count == buffer.count else {
      throw .corrupt(
        file: path, position: position + UInt64(count), offset: 0, what: "the file ends too early")
    }
  }

  package func readBytes(_ count: Int, at position: UInt64) throws(CommitLogError) -> [UInt8] {
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 16)
    defer { buffer.deallocate() }
    try readExactly(into: buffer, at: position)
    return [UInt8](UnsafeRawBufferPointer(buffer))
  }

  /// Like `readBytes`; nil unless the page cache has them all.
  func cachedBytes(_ count: Int, at position: UInt64) -> [UInt8]? {
    let bytes: [UInt8] = .init(unsafeUninitializedCapacity: count) { buffer, filled in
      let target: UnsafeMutableRawBufferPointer = .init(start: buffer.baseAddress, count: count)
      filled = (try? read(into: target, at: position, reach: .memory)) ?? 0
    }
    return bytes.count == count ? bytes : nil
  }

  /// Reads the whole file; throws if any part is unreadable.
  func checkReadable() throws(CommitLogError) {
    let region = ReadRegion(capacity: 64 << 10)
    var position: UInt64 = 0
    repeat {
      region.forget()
      _ = try region.load(self, at: position, need: 1, want: 64 << 10, reach: .disk)
      position = region.end
    } while region.count > 0
  }

  /// Like `reserve`, but writes zeros if the file system cannot reserve space.
  package func allocate(from position: UInt64, to end: UInt64) throws(CommitLogError) {
    if try !reserve(from: position, to: end) { try writeZeros(from: position, to: end) }
  }

  func writeZeros(from position: UInt64, to end: UInt64) throws(CommitLogError) {
    let zeros = [UInt8](repeating: 0, count: 256 << 10)
    for place in stride(from: position, to: end, by: zeros.count) {
      try write(Array(zeros.prefix(Int(clamping: end - place))), at: place)
    }
  }

  package func write(_ bytes: [UInt8], at position: UInt64) throws(CommitLogError) {
    // `withUnsafeBytes` would rethrow an untyped error, so the typed error is returned as a `Result`.
    let result = bytes.withUnsafeBytes { (buffer) -> Result<Void, CommitLogError> in
      do throws(CommitLogError) {
        try write([buffer], at: position)
        return .success(())
      } catch {
        return .failure(error)
      }
    }
    try result.get()
  }
}

/// A memory-mapped file. Unmapped on deinit.
package final class FileMapping: @unchecked Sendable {
  // Sendable: this class only owns the mapping. `SegmentIndex` synchronizes access to its bytes.
  package let base: UnsafeMutableRawPointer
  package let length: Int
  /// Whether an access to this address needs no disk.
  let isResident: @Sendable (UnsafeRawPointer) -> Bool
  private let unmap: @Sendable (UnsafeMutableRawPointer, Int) -> Void

  package init(
    base: UnsafeMutableRawPointer, length: Int,
    isResident: @escaping @Sendable (UnsafeRawPointer) -> Bool,
    unmap: @escaping @Sendable (UnsafeMutableRawPointer, Int) -> Void
  ) {
    self.base = base
    self.length = length
    self.isResident = isResident
    self.unmap = unmap
  }

  deinit { unmap(base, length) }
}
