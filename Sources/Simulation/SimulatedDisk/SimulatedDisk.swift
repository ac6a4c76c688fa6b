import Synchronization

package import CommitLog

/// Which unsynced writes survive a simulated power failure.
package enum CrashFate: CaseIterable, Sendable {
  case none
  case all
  /// Each sector of each unsynced write survives or not, at random.
  case coin
  /// The unsynced writes up to a random byte survive, in the order of writing.
  case torn
}

/// A disk in memory, for tests. It injects errors, and loses unsynced writes in a power failure (`CrashFate`).
///
/// Creating, renaming or removing a file is durable when its folder is synced. A power failure before that undoes all
/// such changes, none, or for each file a random number of the latest.
package final class SimulatedDisk: Disk {
  package struct Faults: Sendable {
    /// Number of the modifying call that fails, as counted by `SimulatedDisk.calls`; nil = none. If `lasting` is true,
    /// all later ones fail, too.
    package var failingCall: Int?
    package var lasting = false
    package var code: Int32 = 5
    /// Number of the open or map call that fails for lack of a file descriptor, as counted by `opens`; nil = none.
    package var failingOpen: Int?
    /// Size of the disk in bytes; nil = unlimited.
    package var capacity: Int?
    /// Makes syncs do nothing, to prove that the tests of durability notice it.
    package var ignoresSync = false
    /// The last modifying call before a power failure, as counted by `calls`. Later ones fail without effect.
    package var powerOffAfter: Int?
  }

  /// A file system of a finite size, which outlasts restarts.
  package struct Volume: Sendable {
    package let size: Int
    /// What another program has taken.
    package var foreign = 0
    /// That program takes every byte that becomes free, until it has this much.
    package var appetite = 0

    package init(size: Int) { self.size = size }
  }

  struct State {
    var names: [String: Inode] = [:]
    var durableNames: [String: Inode] = [:]
    var changes: [Change] = []
    /// Renamed folders whose new names are not durable yet.
    var moves: [FolderMove] = []
    var folders: Set<String> = []
    var locks: Set<String> = []
    var calls = 0
    var opens = 0
    var keptFolders: Set<String> = []
    var syncs = 0
    var faults = Faults()
    var clock: @Sendable () -> UInt64 = { .max }
    var used = 0
    var volume: Volume?
    /// Path and contents of a store before `damageLastWrite` damaged it.
    var undo: (path: String, bytes: [UInt8])?

    /// Changes the used space, and lets the other program take what is free.
    mutating func use(_ bytes: Int) {
      used += bytes
      guard let old = volume else { return }
      volume?.foreign = max(old.foreign, min(old.appetite, old.size - used))
    }

    /// Frees the space of a file that has lost a name, unless it has another one.
    mutating func release(_ inode: Inode?) {
      if let inode, !names.values.contains(where: { $0 === inode }) { use(-inode.size) }
    }
  }

  /// A file name that was added or removed. A power failure can still undo this.
  struct Change {
    var folder: String
    var name: String
    var inode: Inode
    var appears: Bool
    /// The name that goes in the same step.
    var oldName: String?
  }

  let state = Mutex(State())
  package let readCounter = ReadCounter()
  /// Every so many looks into the page cache find nothing; 0 for none.
  package var missesEvery: Int {
    get { missInterval.load(ordering: .relaxed) }
    set { missInterval.store(newValue, ordering: .relaxed) }
  }
  private let missInterval: Atomic<Int> = .init(0)
  private let looks: Atomic<Int> = .init(0)

  package init() {}

  /// For a reader that must not wait.
  func isCached() -> Bool {
    let every: Int = missesEvery
    return every == 0 || looks.add(1, ordering: .relaxed).newValue % every != 0
  }

  package var faults: Faults {
    get { state.withLock { $0.faults } }
    set { state.withLock { $0.faults = newValue } }
  }
  /// Nil: the disk reports no size, and only `Faults.capacity` limits it.
  package var volume: Volume? {
    get { state.withLock { $0.volume } }
    set {
      state.withLock { state in
        state.volume = newValue
        state.use(0)
      }
    }
  }
  /// The machine's clock, ns since 1970, which sets the files' modification times. By default it shows the highest
  /// possible time.
  package var clock: @Sendable () -> UInt64 {
    get { state.withLock { $0.clock } }
    set { state.withLock { $0.clock = newValue } }
  }
  /// Number of calls so far that modify this disk or sync it, such as write, rename and fsync.
  package var calls: Int { state.withLock { $0.calls } }
  /// Number of calls so far that need a new file descriptor or memory mapping.
  package var opens: Int { state.withLock { $0.opens } }
  package var syncs: Int { state.withLock { $0.syncs } }

  /// Counts a modifying call; throws if this call is to fail.
  func count(_ path: String, _ call: String) throws(CommitLogError) {
    try state.withLock { (state) throws(CommitLogError) in
      state.calls += 1
      if let last = state.faults.powerOffAfter, state.calls > last {
        throw .io(file: path, call: "power off", code: 5)
      }
      guard let failing = state.faults.failingCall else { return }
      guard state.calls == failing || (state.faults.lasting && state.calls > failing) else {
        return
      }
      if state.faults.code == 28, !call.hasSuffix("sync") { throw .diskFull(file: path) }
      throw .io(file: path, call: call, code: state.faults.code)
    }
  }

  /// Counts an open or map call; throws if this call is to fail.
  func countOpen(_ path: String) throws(CommitLogError) {
    try state.withLock { (state) throws(CommitLogError) in
      state.opens += 1
      if state.opens == state.faults.failingOpen { throw .outOfFiles(file: path) }
    }
  }

  /// Changes the used disk space by `bytes`; throws `diskFull` if that exceeds the capacity.
  func take(_ bytes: Int, _ path: String) throws(CommitLogError) {
    try state.withLock { (state) throws(CommitLogError) in
      let capacity = min(
        state.faults.capacity ?? .max, state.volume.map { $0.size - $0.foreign } ?? .max)
      if bytes > 0, state.used + bytes > capacity { throw .diskFull(file: path) }
      state.use(bytes)
    }
  }

  package func space(of folder: String) -> DiskSpace {
    state.withLock { state in
      guard let volume = state.volume else { return DiskSpace(free: 0, used: 0) }
      let used = min(volume.size, state.used + volume.foreign)
      return DiskSpace(free: UInt64(volume.size - used), used: UInt64(used))
    }
  }

  package func makeFolder(_ path: String) throws(CommitLogError) {
    _ = state.withLock { $0.folders.insert(path) }
  }

  package func exists(_ path: String) -> Bool {
    state.withLock { state in
      state.names[path] != nil || state.folders.contains(path)
        || state.folders.contains { $0.hasPrefix(path + "/") }
    }
  }

  package func names(in folder: String) throws(CommitLogError) -> [String] {
    let prefix = folder + "/"
    // Split paths by UTF-8 bytes, which is faster than by characters: the simulator lists folders often.
    func inside(_ path: String) -> String? {
      guard path.hasPrefix(prefix) else { return nil }
      let rest = path.utf8.dropFirst(prefix.utf8.count)
      return String(rest.prefix { $0 != UInt8(ascii: "/") })
    }
    return state.withLock { state in
      let found = state.names.keys.compactMap(inside) + state.folders.compactMap(inside)
      return Set(found).sorted()
    }
  }

  package func create(
    _ path: String, named name: String
  ) throws(CommitLogError) -> SimulatedFile {
    try countOpen(path)
    try count(path, "open")
    let inode = Inode()
    state.withLock { state in
      if let old = state.names[path] {
        state.changes.append(Change(folder: parent(path), name: path, inode: old, appears: false))
      }
      state.release(state.names.updateValue(inode, forKey: path))
      state.changes.append(Change(folder: parent(path), name: path, inode: inode, appears: true))
    }
    return SimulatedFile(path: name, inode: inode, disk: self)
  }

  package func open(_ path: String, named name: String) throws(CommitLogError) -> SimulatedFile {
    try countOpen(path)
    guard let inode = state.withLock({ $0.names[path] }) else {
      throw .io(file: path, call: "open", code: 2)
    }
    return SimulatedFile(path: name, inode: inode, disk: self)
  }

  package func link(_ path: String, to newPath: String) throws(CommitLogError) {
    try count(path, "link")
    try state.withLock { (state) throws(CommitLogError) in
      guard let inode = state.names[path] else { throw .io(file: path, call: "link", code: 2) }
      guard state.names.updateValue(inode, forKey: newPath) == nil else {
        preconditionFailure("\(newPath) exists")
      }
      state.changes.append(
        Change(folder: parent(newPath), name: newPath, inode: inode, appears: true))
    }
  }

  package func rename(_ path: String, to newPath: String) throws(CommitLogError) {
    try count(path, "rename")
    try state.withLock { (state) throws(CommitLogError) in
      if state.folders.contains(path) { return state.renameFolder(path, to: newPath) }
      guard let inode = state.names.removeValue(forKey: path) else {
        throw .io(file: path, call: "rename", code: 2)
      }
      state.release(state.names.updateValue(inode, forKey: newPath))
      // A move to an enclosing folder is durable when that is synced.
      let folder = path.hasPrefix(parent(newPath) + "/") ? parent(newPath) : parent(path)
      // Record a rename as one change, as a file system's journal does. Applying it also removes the old name.
      state.changes.append(
        Change(folder: folder, name: newPath, inode: inode, appears: true, oldName: path))
    }
  }

  package func remove(_ path: String) throws(CommitLogError) {
    try count(path, "unlink")
    try state.withLock { (state) throws(CommitLogError) in
      guard let inode = state.names.removeValue(forKey: path) else {
        throw .io(file: path, call: "unlink", code: 2)
      }
      state.release(inode)
      state.changes.append(
        Change(folder: parent(path), name: path, inode: inode, appears: false))
    }
  }

  package func removeFolder(_ path: String) throws(CommitLogError) {
    try count(path, "rmdir")
    guard try names(in: path).isEmpty else {
      throw .io(file: path, call: "rmdir", code: 39)
    }
    _ = state.withLock { $0.folders.remove(path) }
  }

  package func keepFolderOpen(_ folder: String) throws(CommitLogError) {
    try countOpen(folder)
    _ = state.withLock { $0.keptFolders.insert(folder) }
  }

  package func syncFolder(_ folder: String) throws(CommitLogError) {
    if !state.withLock({ $0.keptFolders.contains(folder) }) { try countOpen(folder) }
    try count(folder, "fsync")
    state.withLock { state in
      if state.faults.ignoresSync { return }
      for change in state.changes where change.folder == folder {
        SimulatedDisk.apply(change, to: &state.durableNames)
      }
      for move in state.moves where move.folder == folder { move.apply(to: &state.durableNames) }
      state.moves.removeAll { $0.folder == folder }
      state.changes.removeAll { $0.folder == folder }
    }
  }

  /// A held lock, which is released on deinit or by a power failure.
  package final class Lock: Sendable {
    let path: String
    let disk: SimulatedDisk

    init(path: String, disk: SimulatedDisk) {
      self.path = path
      self.disk = disk
    }

    deinit { _ = disk.state.withLock { $0.locks.remove(path) } }
  }

  package func lock(_ path: String, folder: String) throws(CommitLogError) -> Lock {
    guard state.withLock({ $0.locks.insert(path).inserted }) else {
      throw .locked(folder: folder, pid: nil)
    }
    return Lock(path: path, disk: self)
  }

  private func parent(_ path: String) -> String {
    String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
  }

  private static func apply(_ change: Change, to names: inout [String: Inode]) {
    if change.appears {
      if let old = change.oldName, names[old] === change.inode { names[old] = nil }
      names[change.name] = change.inode
    } else if names[change.name] === change.inode {
      names[change.name] = nil
    }
  }

  // MARK: Power

  /// Simulates the end of the process: removes the injected errors. Unsynced writes stay in the page cache, where the
  /// next process sees them and a power failure loses them.
  package func processEnded() {
    state.withLock { state in
      var faults = Faults()
      faults.ignoresSync = state.faults.ignoresSync
      state.faults = faults
      state.keptFolders = []
    }
  }

  /// A copy of the disk, with the contents that a power failure now would leave. This disk itself does not change.
  package func afterPowerCut(
    _ fate: CrashFate, _ random: inout some RandomNumberGenerator
  ) -> SimulatedDisk {
    let disk = SimulatedDisk()
    let (names, folders) = state.withLock { state in
      SimulatedDisk.namesAfterCut(state, fate, &random)
    }
    disk.faults.ignoresSync = faults.ignoresSync
    var copies: [String: Inode] = [:]
    var files: [ObjectIdentifier: Inode] = [:]
    for name in names.keys.sorted() {
      guard let inode = names[name] else { continue }
      copies[name] = files[ObjectIdentifier(inode)] ?? inode.afterPowerCut(fate, &random)
      files[ObjectIdentifier(inode)] = copies[name]
    }
    disk.clock = clock
    let undo = state.withLock { $0.undo }
    disk.state.withLock { state in
      state.undo = undo
      state.names = copies
      state.durableNames = copies
      state.folders = folders
      state.used = files.values.reduce(0) { $0 + $1.size }
    }
    disk.volume = volume
    return disk
  }

  private static func namesAfterCut(
    _ state: State, _ fate: CrashFate, _ random: inout some RandomNumberGenerator
  ) -> ([String: Inode], folders: Set<String>) {
    var names = state.durableNames
    var folders = state.folders
    var stopped: Set<ObjectIdentifier> = []
    for change in state.changes {
      let keep: Bool
      switch fate {
      case .none: keep = false
      case .all: keep = true
      case .coin, .torn: keep = random.below(2) == 0
      }
      let id = ObjectIdentifier(change.inode)
      if !keep { stopped.insert(id) }
      if !stopped.contains(id) { apply(change, to: &names) }
    }
    for move in state.moves {
      if fate == .all || fate != .none && random.below(2) == 0 {
        move.apply(to: &names)
      } else {
        folders = Set(folders.map(move.undone.moved))
      }
    }
    return (names, folders)
  }
}
