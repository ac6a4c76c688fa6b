import Synchronization

/// Makes the requests for a log's evicted records, and remembers which objects were damaged or lost. Any thread.
final class BucketReader: Sendable {
  private struct State {
    var manifest: ObjectName?
    var listed: Set<ObjectName> = []
    var faults: [ObjectName: CommitLogError] = [:]
  }

  private let store: (any ObjectStore)?
  private let state: Mutex<State> = Mutex(State())

  init(_ store: (any ObjectStore)?) { self.store = store }

  var faults: [ObjectName: CommitLogError] { state.withLock { $0.faults } }
  var hasManifest: Bool { state.withLock { $0.manifest != nil } }

  func adopt(_ evicted: EvictedEntries?) {
    let listed: Set<ObjectName> = Set(evicted?.objects.map(\.name) ?? [])
    state.withLock { state in
      state = State(
        manifest: evicted?.manifest.name, listed: listed,
        faults: state.faults.filter { listed.contains($0.key) })
    }
  }

  func note(_ fault: CommitLogError?, of name: ObjectName) {
    state.withLock { if fault == nil || $0.listed.contains(name) { $0.faults[name] = fault } }
  }

  /// Also takes those of objects that this server does not read yet.
  func add(_ faults: [ObjectName: CommitLogError]) {
    state.withLock { state in for (name, fault) in faults { state.faults[name] = fault } }
  }

  /// Exactly these bytes, not verified. Waits for the bucket.
  func get(_ range: Range<UInt64>, of name: ObjectName) throws(CommitLogError) -> [UInt8] {
    guard let store else {
      throw name.failure("this data folder has evicted records, but bucket.url is not set")
    }
    let bytes: [UInt8]
    do throws(ObjectStoreError) { bytes = try store.get(name.description, range: range) } catch {
      throw error.kind == .missing ? missing(name, in: store) : CommitLogError(error, object: name)
    }
    guard bytes.count != range.count else { return bytes }
    let fault: CommitLogError = name.failure(
      "it is damaged: a read at byte \(range.lowerBound) got \(bytes.count) bytes instead of \(range.count)"
    )
    note(fault, of: name)
    throw fault
  }

  /// A manifest is deleted before its objects. So an object is lost if a manifest that lists it is still there.
  private func missing(_ name: ObjectName, in store: any ObjectStore) -> CommitLogError {
    guard let manifest = state.withLock({ $0.listed.contains(name) ? $0.manifest : nil }) else {
      return name.failure("it is missing, and may have been replaced")
    }
    do throws(ObjectStoreError) { _ = try store.get(manifest.description, range: 0..<1) } catch {
      guard error.kind == .missing else { return CommitLogError(error, object: name) }
      let fault: CommitLogError = name.failure(
        "it is missing, and so is \(manifest): this server has to catch up, bucket.url names another bucket, or the bucket has lost them"
      )
      // The leader can tell which.
      note(fault, of: name)
      return fault
    }
    let fault: CommitLogError = .remote(
      object: name.description, isLost: true, why: "it is missing, although \(manifest) lists it")
    note(fault, of: name)
    return fault
  }
}

/// Where the bytes of a pack without a file come from.
struct RemoteObject: Sendable {
  enum Source: Sendable {
    case bucket(ReadAhead)
    case memory([UInt8])
  }

  let name: ObjectName
  let source: Source

  var readAhead: ReadAhead? { if case .bucket(let readAhead) = source { readAhead } else { nil } }
  var hasFault: Bool { readAhead?.reader.faults[name] != nil }

  func read(into target: UnsafeMutableRawBufferPointer, at place: UInt64, reach: Reach)
    throws(CommitLogError)
  {
    switch source {
    case .bucket(let readAhead): try readAhead.read(name, into: target, at: place, reach: reach)
    case .memory(let bytes):
      bytes.dropFirst(Int(place)).prefix(target.count).withUnsafeBytes {
        target.copyMemory(from: $0)
      }
    }
  }

  /// The damage may have happened on the way, so the next read asks the store again.
  func damaged(at place: UInt64, _ what: String) -> CommitLogError {
    let fault: CommitLogError = name.failure("it is damaged at byte \(place): \(what)")
    readAhead?.forget(name)
    readAhead?.reader.note(fault, of: name)
    return fault
  }
}
