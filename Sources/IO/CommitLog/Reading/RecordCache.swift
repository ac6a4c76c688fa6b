import Synchronization

/// The verified records of one part, in memory that nothing changes.
package final class RecordBuffer: @unchecked Sendable {
  let bytes: UnsafeRawBufferPointer
  private let region: ReadRegion

  init(_ bytes: UnsafeRawBufferPointer, in region: ReadRegion) {
    (self.bytes, self.region) = (bytes, region)
  }

  /// Includes its entry in the cache.
  var memoryBytes: Int { region.memory.count + 256 }
}

/// The records that all readers of a log share: decoded batches, and large parts that were read only in part. Any thread.
///
/// The oldest are evicted first, but none while a reader holds it. So the reported size includes all decoded bytes.
package final class RecordCache: Sendable {
  /// Committed parts never change.
  private struct Key: Hashable {
    let log: UInt64
    let offset: UInt64

    init(_ part: PartHeader) { (log, offset) = (part.log, part.baseOffset) }
  }

  private struct Entry {
    var records: RecordBuffer
    /// Since the last `evictIdle`.
    var wasUsed: Bool = true

    mutating func isHeld() -> Bool { !isKnownUniquelyReferenced(&records) }
  }

  private struct State {
    var entries: [Key: Entry] = [:]
    /// The keys of `entries`, the oldest first.
    var order: ArraySlice<Key> = []
    /// Of the entries, and of the batches that are being decoded.
    var bytes: Int = 0
    var limit: Int = 16 << 20
    var report: @Sendable (_ bytes: Int) -> Void = { _ in }

    mutating func grow(by count: Int) {
      bytes += count
      for _ in 0..<order.count {
        guard bytes > limit else { break }
        visitOldest { !$0.isHeld() }
      }
      report(bytes)
    }

    mutating func visitOldest(evicts: (inout Entry) -> Bool) {
      guard let key = order.popFirst(), let place = entries.index(forKey: key) else { return }
      guard evicts(&entries.values[place]) else { return order.append(key) }
      bytes -= entries.remove(at: place).value.records.memoryBytes
    }
  }

  private let state: Mutex<State> = Mutex(State())

  /// - Parameter report: gets each new size, before the memory is allocated. It must not use the cache.
  package func limit(to bytes: Int, report: @escaping @Sendable (_ bytes: Int) -> Void) {
    state.withLock { ($0.limit, $0.report) = (bytes, report) }
  }

  /// Frees the records that no reader has used since the last call.
  package func evictIdle() {
    state.withLock { state in
      guard !state.order.isEmpty else { return }
      for _ in 0..<state.order.count {
        state.visitOldest { !exchange(&$0.wasUsed, with: false) && !$0.isHeld() }
      }
      state.grow(by: 0)
    }
  }

  func records(of part: PartHeader) -> RecordBuffer? {
    state.withLock { state in
      guard let place = state.entries.index(forKey: Key(part)) else { return nil }
      state.entries.values[place].wasUsed = true
      return state.entries.values[place].records
    }
  }

  func add(_ records: RecordBuffer, of part: PartHeader, reserved: Int = 0) {
    state.withLock { state in
      guard state.entries[Key(part)] == nil else { return state.grow(by: -reserved) }
      state.grow(by: records.memoryBytes - reserved)
      state.entries[Key(part)] = Entry(records: records)
      state.order.append(Key(part))
    }
  }

  /// A negative count gives memory back.
  func reserve(_ bytes: Int) { state.withLock { $0.grow(by: bytes) } }
}

extension LogEngine {
  /// The records of a part with a batch. `content` must be verified.
  func decoded(_ part: PartHeader, _ content: UnsafeRawBufferPointer) throws(CommitLogError)
    -> RecordBuffer
  {
    if let known = cache.records(of: part) { return known }
    // The decompressed batch and its records exist at the same time.
    let needed: Int = 2 * part.decodedBytes
    cache.reserve(needed)
    do {
      let records: RecordBuffer = try part.decode(content, with: options.decoder)
      cache.add(records, of: part, reserved: needed)
      return records
    } catch {
      cache.reserve(-needed)
      throw .corrupt(file: folder, position: 0, offset: part.baseOffset, what: error.what)
    }
  }
}
