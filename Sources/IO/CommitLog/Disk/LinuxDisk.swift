import CPlatform
import Glibc
import Synchronization

/// The real disk, accessed by system calls.
package struct LinuxDisk: Disk {
  package let readCounter = ReadCounter()
  private let keptFolders = KeptFolders()
  private let isReadOnly: Bool

  /// - Parameter readOnly: opens files only for reading, to inspect a folder without changing it.
  package init(readOnly: Bool = false) { isReadOnly = readOnly }

  private static let notRegular = "this must be a regular file, not a folder, link or pipe"

  package func makeFolder(_ path: String) throws(CommitLogError) {
    var end = path.startIndex
    while end != path.endIndex {
      end = path[path.index(after: end)...].firstIndex(of: "/") ?? path.endIndex
      let part = String(path[..<end])
      if mkdir(part, 0o700) == 0 {
        let parent = part.lastIndex(of: "/").map { part[..<$0] } ?? "."
        try syncFolder(parent.isEmpty ? "/" : String(parent))
        continue
      }
      let code = errno
      guard code != EEXIST else { continue }
      // Accept an existing folder. On a read-only file system, mkdir reports it as EROFS or EACCES.
      guard !isFolder(part) else { continue }
      throw failure(path, "mkdir", code)
    }
    guard isFolder(path) else { throw failure(path, "mkdir", ENOTDIR) }
  }

  package func exists(_ path: String) -> Bool {
    var status = stat()
    return lstat(path, &status) == 0
  }

  package func reasonAgainstRestoring(_ folder: String) -> String? {
    var status = stat()
    guard !folder.isEmpty, lstat(folder, &status) == 0 else {
      return folder.isEmpty ? "its path is empty" : nil
    }
    return status.st_mode & S_IFMT == S_IFDIR
      ? nil : "it is a file or a link; choose a folder that is empty or does not exist yet"
  }

  private func isFolder(_ path: String) -> Bool {
    var status = stat()
    return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
  }

  package func names(in folder: String) throws(CommitLogError) -> [String] {
    guard let stream = opendir(folder) else { throw failure(folder, "opendir", errno) }
    defer { closedir(stream) }
    var names: [String] = []
    errno = 0
    while let entry = readdir(stream) {
      let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
        String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
      }
      if name != ".", name != ".." { names.append(name) }
      errno = 0
    }
    guard errno == 0 else { throw failure(folder, "readdir", errno) }
    return names.sorted()
  }

  package func create(
    _ path: String, named name: String
  ) throws(CommitLogError) -> LinuxFile {
    guard !isReadOnly else { throw failure(name, "open", EROFS) }
    return try openFile(path, O_RDWR | O_CREAT | O_TRUNC, named: name)
  }

  package func open(_ path: String, named name: String) throws(CommitLogError) -> LinuxFile {
    try openFile(path, isReadOnly ? O_RDONLY : O_RDWR, named: name)
  }

  package func link(_ path: String, to newPath: String) throws(CommitLogError) {
    let code: Int32 = try naming(newPath, from: path) { Glibc.link(path, newPath) }
    guard code == 0 else { throw failure(path, "link", code) }
  }

  /// Makes a system call that adds the name `path`, and returns its `errno` or 0. If the folder needs another block for that on a
  /// full disk, it gets those of a small file of the reserve.
  /// - Parameter old: the file that gets the name, if it exists.
  private func naming(_ path: String, from old: String = "", _ call: () -> Int32)
    throws(CommitLogError) -> Int32
  {
    guard call() != 0 else { return 0 }
    let code: Int32 = errno
    guard code == ENOSPC || code == EDQUOT, let slash = path.lastIndex(of: "/") else { return code }
    let folder: String = String(path[..<slash])
    var spares: [(size: UInt64, path: String)] = []
    for name in try names(in: folder) where ReserveName.number(of: name) ?? 0 > 0 {
      let spare: String = folder + "/" + name
      if spare != old, let size = try? open(spare).size(), size <= 32 << 10 {
        spares.append((size, spare))
      }
    }
    guard let spare = spares.max(by: <), unlink(spare.path) == 0 else { return code }
    // ext4 gives out freed blocks only after a commit of its journal.
    try syncFolder(folder)
    return call() == 0 ? 0 : errno
  }

  package func space(of folder: String) -> DiskSpace { DiskSpace(folder) }

  private func openFile(
    _ path: String, _ flags: Int32, named name: String? = nil
  ) throws(CommitLogError) -> LinuxFile {
    // Without O_NONBLOCK, opening a named pipe would wait until another process opens its other end.
    // A file that is a link was not made by the log. The data folder may be a link to another disk.
    let noLinks = flags & O_DIRECTORY == 0 ? O_NOFOLLOW : 0
    let all = flags | O_CLOEXEC | noLinks | O_NONBLOCK
    let descriptor = retrying { Glibc.open(path, all, 0o600) }
    if descriptor < 0, errno == ELOOP || errno == ENXIO {
      throw .corrupt(file: path, position: 0, offset: 0, what: LinuxDisk.notRegular)
    }
    guard descriptor >= 0 else { throw failure(path, "open", errno) }
    let file = LinuxFile(path: name ?? path, descriptor: descriptor, readCounter: readCounter)
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw failure(path, "fstat", errno) }
    let kind = status.st_mode & S_IFMT
    guard kind == (flags & O_DIRECTORY == 0 ? S_IFREG : S_IFDIR) else {
      throw .corrupt(file: path, position: 0, offset: 0, what: LinuxDisk.notRegular)
    }
    return file
  }

  package func rename(_ path: String, to newPath: String) throws(CommitLogError) {
    let code: Int32 = try naming(newPath, from: path) { Glibc.rename(path, newPath) }
    guard code == 0 else { throw failure(path, "rename", code) }
  }

  package func remove(_ path: String) throws(CommitLogError) {
    guard unlink(path) == 0 else { throw failure(path, "unlink", errno) }
  }

  package func removeFolder(_ path: String) throws(CommitLogError) {
    guard rmdir(path) == 0 else { throw failure(path, "rmdir", errno) }
  }

  package func keepFolderOpen(_ folder: String) throws(CommitLogError) {
    let file = try openFile(folder, O_RDONLY | O_DIRECTORY)
    keptFolders.files.withLock { $0[folder] = KeptFolder(file) }
  }

  package func syncFolder(_ folder: String) throws(CommitLogError) {
    let kept: KeptFolder =
      if let kept = keptFolders.files.withLock({ $0[folder] }) { kept } else {
        KeptFolder(try openFile(folder, O_RDONLY | O_DIRECTORY))
      }
    kept.sync()
    try kept.check(named: folder)
  }

  package func checkFolder(_ folder: String) throws(CommitLogError) {
    try keptFolders.files.withLock { $0[folder] }?.check(named: folder)
  }

  package func lock(_ path: String, folder: String) throws(CommitLogError) -> LinuxFile {
    // If there is no lock file, lock the folder itself: a process that only reads must not create files.
    let hasNoLockFile = isReadOnly && !exists(path)
    let file =
      hasNoLockFile
      ? try openFile(folder, O_RDONLY | O_DIRECTORY)
      : try openFile(path, isReadOnly ? O_RDONLY : O_RDWR | O_CREAT)
    // Processes that only read can share the lock.
    let kind = isReadOnly ? LOCK_SH : LOCK_EX
    guard retrying({ flock(file.descriptor, kind | LOCK_NB) }) == 0 else {
      guard errno == EWOULDBLOCK else { throw failure(path, "flock", errno) }
      var text = [UInt8](repeating: 0, count: 16)
      let count = max(0, pread(file.descriptor, &text, text.count, 0))
      let digits = text.prefix(count).prefix {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0)
      }
      throw .locked(folder: folder, pid: Int32(String(decoding: digits, as: UTF8.self)))
    }
    // The process id is only for error messages. Ignore errors: a full disk must not keep a server from starting.
    if !isReadOnly, ftruncate(file.descriptor, 0) == 0 {
      let text = Array("\(getpid())\n".utf8)
      _ = pwrite(file.descriptor, text, text.count, 0)
    }
    return file
  }
}

/// Folders kept open by `keepFolderOpen`.
private final class KeptFolders: Sendable {
  let files = Mutex<[String: KeptFolder]>([:])
}

/// An open folder that remembers a failed sync (rule 33). Linux reports the failure only once, to any one of the threads that
/// change names in the folder, although the names of the others may be lost, too.
private final class KeptFolder: Sendable {
  private let file: Mutex<LinuxFile>
  private let failure: Atomic<Int32> = Atomic(0)

  init(_ file: LinuxFile) { self.file = Mutex(file) }

  func sync() {
    file.withLock { file in
      guard failure.load(ordering: .acquiring) == 0, retrying({ fsync(file.descriptor) }) != 0
      else { return }
      failure.store(errno, ordering: .releasing)
    }
  }

  func check(named name: String) throws(CommitLogError) {
    let code: Int32 = failure.load(ordering: .acquiring)
    guard code == 0 else { throw .io(file: name, call: "fsync", code: code) }
  }
}

/// An open file on the real disk. Closed on deinit.
package final class LinuxFile: DiskFile {
  /// Maximum number of buffers in one pwritev call (IOV_MAX).
  private static let maxPieces = 1024

  package let path: String
  let descriptor: Int32

  private let readCounter: ReadCounter
  /// A mapping may outlive this object.
  private let wasMapped = Atomic(false)

  init(path: String, descriptor: Int32, readCounter: ReadCounter) {
    self.path = path
    self.descriptor = descriptor
    self.readCounter = readCounter
  }

  deinit { cplatform_close_gently(descriptor, wasMapped.load(ordering: .relaxed)) }

  package var sharing: FileSharing {
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_nlink == 1 else { return .linked }
    return switch cplatform_is_only_user(descriptor) {
    case 1: .exclusive
    case 0: .open
    default: .linked
    }
  }

  package func size() throws(CommitLogError) -> UInt64 {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw failure(path, "fstat", errno) }
    return UInt64(status.st_size)
  }

  package func modificationTime() throws(CommitLogError) -> UInt64 {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw failure(path, "fstat", errno) }
    return nanoseconds(status.st_mtim)
  }

  package func setModificationTime(_ time: UInt64) {
    let modified = timespec(
      tv_sec: Int(time / 1_000_000_000), tv_nsec: Int(time % 1_000_000_000))
    // This also sets the access time. Ignore errors: the process may not own the file.
    _ = futimens(descriptor, [modified, modified])
  }

  package func write(
    _ pieces: [UnsafeRawBufferPointer], at position: UInt64
  ) throws(CommitLogError) {
    var position: UInt64 = position
    // The first piece that is not completely written, and how many of its bytes are.
    var (next, done): (Int, Int) = (0, 0)
    while next < pieces.count {
      let written: Int = writeOnce(pieces, from: next, skipping: done, at: position)
      guard written >= 0 else { throw failure(path, "pwritev", Int32(-written)) }
      guard written > 0 || pieces[next].isEmpty else { throw failure(path, "pwritev", EIO) }
      position += UInt64(written)
      done += written
      while next < pieces.count, done >= pieces[next].count {
        done -= pieces[next].count
        next += 1
      }
    }
  }

  /// Returns the number of bytes that one system call has written, or its negated error number.
  private func writeOnce(
    _ pieces: [UnsafeRawBufferPointer], from first: Int, skipping done: Int, at position: UInt64
  ) -> Int {
    let count: Int = min(pieces.count - first, LinuxFile.maxPieces)
    return withUnsafeTemporaryAllocation(of: iovec.self, capacity: count) {
      (vectors: UnsafeMutableBufferPointer<iovec>) -> Int in
      for place in 0..<count {
        let piece: UnsafeRawBufferPointer = pieces[first + place]
        vectors[place] = iovec(
          iov_base: UnsafeMutableRawPointer(mutating: piece.baseAddress), iov_len: piece.count)
      }
      vectors[0].iov_base = vectors[0].iov_base?.advanced(by: done)
      vectors[0].iov_len -= done
      let written: Int = retrying {
        pwritev(descriptor, vectors.baseAddress, Int32(count), off_t(position))
      }
      return written < 0 ? -Int(errno) : written
    }
  }

  package func read(
    into buffer: UnsafeMutableRawBufferPointer, at position: UInt64, reach: Reach
  ) throws(CommitLogError) -> Int? {
    guard let base = buffer.baseAddress else { return 0 }
    var count = 0
    while count < buffer.count {
      let got = retrying {
        cplatform_pread(
          descriptor, base + count, buffer.count - count, off_t(position) + count, reach != .memory)
      }
      if got == 0 { break }
      if got < 0 {
        guard errno == EAGAIN, reach == .memory else { throw failure(path, "pread", errno) }
        return count > 0 ? count : nil
      }
      readCounter.add(bytes: got)
      count += got
    }
    return count
  }

  package func sync() throws(CommitLogError) {
    // Never throw `diskFull`, which callers retry: after a failed fdatasync, the contents on disk are unknown.
    guard retrying({ fdatasync(descriptor) }) == 0 else {
      throw .io(file: path, call: "fdatasync", code: errno)
    }
  }

  package func truncate(to size: UInt64) throws(CommitLogError) {
    guard retrying({ ftruncate(descriptor, off_t(size)) }) == 0 else {
      throw failure(path, "ftruncate", errno)
    }
  }

  package func reserve(from position: UInt64, to end: UInt64) throws(CommitLogError) -> Bool {
    guard end > position else { return true }
    let code = cplatform_reserve(descriptor, off_t(position), off_t(end - position))
    guard code == EOPNOTSUPP || code == ENOSYS else {
      guard code == 0 else { throw failure(path, "fallocate", code) }
      return true
    }
    if try size() < end { try truncate(to: end) }
    return false
  }

  package func prefetch(_ bytes: Range<UInt64>) {
    // A length of 0 would mean the rest of the file.
    if !bytes.isEmpty {
      _ = posix_fadvise(
        descriptor, off_t(bytes.lowerBound), off_t(bytes.count), POSIX_FADV_WILLNEED)
    }
  }

  package func dropCache() {
    _ = posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
  }

  package func map(_ length: Int) throws(CommitLogError) -> FileMapping {
    wasMapped.store(true, ordering: .relaxed)
    let writing = fcntl(descriptor, F_GETFL) & O_ACCMODE == O_RDONLY ? 0 : PROT_WRITE
    let base = mmap(nil, length, PROT_READ | writing, MAP_SHARED, descriptor, 0)
    guard let base, base != MAP_FAILED else { throw failure(path, "mmap", errno) }
    let pages: ResidentPages = .init()
    return FileMapping(base: base, length: length, isResident: { pages.contains($0) }) {
      cplatform_unmap($0, $1)
    }
  }
}

private func failure(_ file: String, _ call: String, _ code: Int32) -> CommitLogError {
  switch code {
  case ENOSPC, EDQUOT: .diskFull(file: file)
  case EMFILE, ENFILE: .outOfFiles(file: file)
  // Here, ENOMEM means too many mappings: the system limits them per process (vm.max_map_count).
  case ENOMEM where call == "mmap": .outOfFiles(file: file)
  default: .io(file: file, call: call, code: code)
  }
}

/// Repeats a system call while it fails with EINTR.
private func retrying<Result: SignedInteger>(_ call: () -> Result) -> Result {
  while true {
    let result = call()
    if result != -1 || errno != EINTR { return result }
  }
}

/// The system's description of the error number `code`.
func errorText(_ code: Int32) -> String {
  String(cString: strerror(code)) + " (errno \(code))"
}

/// The current time, ns since 1970.
package func wallClock() -> UInt64 {
  var now = timespec()
  clock_gettime(CLOCK_REALTIME, &now)
  return nanoseconds(now)
}

/// Converts a time to ns since 1970. Earlier times become 0.
func nanoseconds(_ time: timespec) -> UInt64 {
  UInt64(max(0, time.tv_sec)) * 1_000_000_000 + UInt64(time.tv_nsec)
}
