import CommitLog
import Synchronization

/// The index files of all logs, which lie beside the segments. Any thread.
///
/// Only a sweep syncs the folder for them. A name that a power cut takes away only makes the index rebuild those rows.
final class IndexFolder<D: Disk>: Sendable {
  /// They share the descriptors that connections have to leave free.
  private static var maxOpenFiles: Int { 64 }

  private struct State {
    var handles: [IndexFileName: D.File] = [:]
    /// The keys of `handles`, the one that was opened first at the front.
    var opened: [IndexFileName] = []
    /// The names of the files that no index needs any more.
    var obsolete: [String] = []
    var lastNumber: UInt64 = 0
  }

  let disk: D
  private let folder: String
  private let state: Mutex<State> = Mutex(State())

  init(_ folder: String, on disk: D) { (self.folder, self.disk) = (folder, disk) }

  func path(of name: IndexFileName) -> String { folder + "/" + name.text }

  /// The finished files. Drafts become obsolete, so call it before any file is written.
  func list() throws(CommitLogError) -> [IndexFileName] {
    let all: [String] = try disk.names(in: folder)
    let drafts: [String] = all.filter {
      $0.hasSuffix(IndexFileName.suffix + IndexFileName.draftSuffix)
    }
    let names: [IndexFileName] = all.filter { $0.hasSuffix(IndexFileName.suffix) }.compactMap {
      IndexFileName($0)
    }
    state.withLock { state in
      state.obsolete += drafts
      state.lastNumber = names.reduce(state.lastNumber) { max($0, $1.number) }
    }
    return names
  }

  func newName(for log: UInt64) -> IndexFileName {
    state.withLock { state in
      state.lastNumber += 1
      return IndexFileName(log: log, number: state.lastNumber)
    }
  }

  func load(_ name: IndexFileName) throws(CommitLogError) -> IndexFile<D> {
    IndexFile(name, try IndexSummary(reading: disk.open(path(of: name))), in: self)
  }

  /// The open file; nil if opening it would block.
  func handle(of name: IndexFileName, reach: Reach) throws(CommitLogError) -> D.File? {
    if let known = state.withLock({ $0.handles[name] }) { return known }
    guard reach != .memory else { return nil }
    let file: D.File = try disk.open(path(of: name))
    state.withLock { state in
      guard state.handles.updateValue(file, forKey: name) == nil else { return }
      state.opened.append(name)
      if state.opened.count > Self.maxOpenFiles { state.handles[state.opened.removeFirst()] = nil }
    }
    return file
  }

  /// Leaves files to `removeObsolete`. A search that still has one then fails to read it, and looks again.
  func retire(_ names: [IndexFileName]) { state.withLock { $0.obsolete += names.map(\.text) } }

  func removeObsolete() throws(CommitLogError) {
    while let text = state.withLock({ $0.obsolete.popLast() }) {
      do throws(CommitLogError) {
        if disk.exists(folder + "/" + text) { try disk.remove(folder + "/" + text) }
      } catch {
        state.withLock { $0.obsolete.insert(text, at: 0) }
        throw error
      }
      guard let name = IndexFileName(text) else { continue }
      state.withLock { state in
        state.handles[name] = nil
        state.opened.removeAll { $0 == name }
      }
    }
  }

  func sync() throws(CommitLogError) { try disk.syncFolder(folder) }

  var space: DiskSpace { disk.space(of: folder) }
}
