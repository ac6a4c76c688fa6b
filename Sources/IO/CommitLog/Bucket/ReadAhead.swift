import Glibc
import Synchronization

/// Ranges of objects that readers will need soon, as they are stored, and the threads that fetch them. Any thread.
///
/// The least recently used ranges make room for new ones, but not before their first read: readers cannot displace each other's.
final class ReadAhead: Sendable {
  /// One request. The first thread that needs it makes it, and the others wait for that one.
  private final class Request: Sendable {
    let name: ObjectName
    let range: Range<UInt64>
    let isDone: Atomic<Bool> = Atomic(false)
    let result: Mutex<Result<[UInt8], CommitLogError>?> = Mutex(nil)

    init(_ name: ObjectName, _ range: Range<UInt64>) { (self.name, self.range) = (name, range) }
  }

  private struct Entry {
    let request: Request
    var isQueued: Bool
    var isUnread: Bool
    var lastUse: Int
  }

  private struct State {
    /// In the order of their requests.
    var entries: [Entry] = []
    var uses: Int = 0
    /// `uses` at the last `evictIdle`.
    var idleMark: Int = 0
    var threads: Int = 0
    var maxThreads: Int

    var room: Int {
      entries.reduce(ReadAhead.maxUnreadBytes) { $0 - ($1.isUnread ? $1.request.range.count : 0) }
    }

    mutating func use(_ name: ObjectName, at place: UInt64, reads: Bool) -> Request? {
      uses += 1
      guard
        let number = entries.firstIndex(where: {
          $0.request.range.contains(place) && $0.request.name == name
        })
      else { return nil }
      entries[number].lastUse = uses
      if reads { entries[number].isUnread = false }
      return entries[number].request
    }

    /// Adds the first part of the range; nil if there is no room.
    mutating func add(_ range: Range<UInt64>, of name: ObjectName, isQueued: Bool) -> Request? {
      guard !isQueued || room > 0 else { return nil }
      var end: UInt64 = min(
        range.upperBound,
        range.lowerBound + UInt64(min(2 << 20, max(ReadAhead.leastBytes, room / 8))))
      for other in entries
      where other.request.name == name && other.request.range.lowerBound > range.lowerBound {
        end = min(end, other.request.range.lowerBound)
      }
      let request: Request = Request(name, range.lowerBound..<end)
      var bytes: Int = entries.reduce(request.range.count) { $0 + $1.request.range.count }
      while bytes > ReadAhead.maxBytes || entries.count >= ReadAhead.maxRequests {
        let read: [Int] = entries.indices.filter { !entries[$0].isUnread }
        guard let oldest = read.min(by: { entries[$0].lastUse < entries[$1].lastUse }) else {
          return nil
        }
        bytes -= entries.remove(at: oldest).request.range.count
      }
      entries.append(Entry(request: request, isQueued: isQueued, isUnread: isQueued, lastUse: uses))
      return request
    }
  }

  /// A range of this size always takes one request.
  static let leastBytes: Int = 256 << 10
  private static let maxBytes: Int = 64 << 20
  private static let maxUnreadBytes: Int = 40 << 20
  private static let maxRequests: Int = 256

  let reader: BucketReader
  private let state: Mutex<State>

  /// - Parameter hasThreads: if false, each range is fetched by its first reader.
  init(_ store: (any ObjectStore)?, hasThreads: Bool = false) {
    reader = BucketReader(store)
    state = Mutex(State(maxThreads: hasThreads && store != nil ? 12 : 0))
  }

  /// How many more bytes may be fetched ahead. A reader stays less than this ahead, which shares the room among all.
  var room: Int { state.withLock { $0.room } }

  /// Has these bytes fetched in few requests, as far as there is room. Never waits.
  /// - Parameter starts: if false, only when a read needs them.
  func expect(_ range: Range<UInt64>, of name: ObjectName, starts: Bool = true) {
    let newThreads: Int = state.withLock { (state) -> Int in
      var (place, added): (UInt64, Int) = (range.lowerBound, 0)
      let isQueued: Bool = starts && state.maxThreads > 0
      while place < range.upperBound {
        let known: Request? = state.use(name, at: place, reads: false)
        guard
          let request = known ?? state.add(place..<range.upperBound, of: name, isQueued: isQueued)
        else { break }
        if known == nil, isQueued, state.threads + added < state.maxThreads { added += 1 }
        place = request.range.upperBound
      }
      state.threads += added
      return added
    }
    for _ in 0..<newThreads { startThread() }
  }

  /// Whether the byte at this place has arrived.
  func has(_ name: ObjectName, at place: UInt64) -> Bool {
    guard let request = state.withLock({ $0.use(name, at: place, reads: false) }) else {
      return false
    }
    return request.isDone.load(ordering: .acquiring)
  }

  func read(
    _ name: ObjectName, into target: UnsafeMutableRawBufferPointer, at start: UInt64, reach: Reach
  )
    throws(CommitLogError)
  {
    var done: Int = 0
    while done < target.count {
      let rest: Range<UInt64> = start + UInt64(done)..<start + UInt64(target.count)
      let request: Request =
        state.withLock { $0.use(name, at: rest.lowerBound, reads: true) } ?? Request(name, rest)
      guard reach == .bucket || request.isDone.load(ordering: .acquiring) else { throw .needsStore }
      let bytes: ArraySlice<UInt8> = try complete(request).get().dropFirst(
        Int(rest.lowerBound - request.range.lowerBound)
      ).prefix(rest.count)
      bytes.withUnsafeBytes {
        UnsafeMutableRawBufferPointer(rebasing: target[done...]).copyMemory(from: $0)
      }
      done += bytes.count
    }
  }

  func forget(_ name: ObjectName) {
    state.withLock { $0.entries.removeAll { $0.request.name == name } }
  }

  /// Frees the ranges that no reader has used or expected since the last call. Those that a slow store still owes stay.
  func evictIdle() {
    state.withLock { state in
      let mark: Int = state.idleMark
      state.idleMark = state.uses
      state.entries.removeAll {
        $0.lastUse <= mark && ($0.isQueued || $0.request.isDone.load(ordering: .acquiring))
      }
    }
  }

  /// Waits for the running requests, and starts no more threads.
  func stop() {
    state.withLock { ($0.entries, $0.maxThreads) = ([], 0) }
    while state.withLock({ $0.threads > 0 }) { usleep(1_000) }
  }

  private func complete(_ request: Request) -> Result<[UInt8], CommitLogError> {
    let result: Result<[UInt8], CommitLogError> = request.result.withLock {
      (known) -> Result<[UInt8], CommitLogError> in
      if let known { return known }
      let new: Result<[UInt8], CommitLogError> = Result { () throws(CommitLogError) -> [UInt8] in
        try reader.get(request.range, of: request.name)
      }
      known = new
      state.withLock { state in
        guard let number = state.entries.firstIndex(where: { $0.request === request }) else {
          return
        }
        state.uses += 1
        state.entries[number].lastUse = state.uses
        if case .failure = new { state.entries.remove(at: number) }
      }
      return new
    }
    request.isDone.store(true, ordering: .releasing)
    return result
  }

  /// The thread ends when the queue is empty. If it cannot be started, readers make the requests.
  private func startThread() {
    var thread: pthread_t = pthread_t()
    let context: Unmanaged<ReadAhead> = .passRetained(self)
    let code: Int32 = pthread_create(
      &thread, nil,
      { context in
        guard let context else { return nil }
        Unmanaged<ReadAhead>.fromOpaque(context).takeRetainedValue().work()
        return nil
      }, context.toOpaque())
    if code == 0 {
      pthread_detach(thread)
    } else {
      context.release()
      state.withLock { $0.threads -= 1 }
    }
  }

  private func work() { while let request = nextQueued() { _ = complete(request) } }

  private func nextQueued() -> Request? {
    state.withLock { (state) -> Request? in
      guard let number = state.entries.firstIndex(where: { $0.isQueued }) else {
        state.threads -= 1
        return nil
      }
      state.entries[number].isQueued = false
      return state.entries[number].request
    }
  }
}
