import Synchronization

/// What `RecordCache` can hold. It never changes. Not a protocol: `isKnownUniquelyReferenced` is always false for an existential.
class CachedValue: @unchecked Sendable {
  var memoryBytes: Int { 0 }
}

/// Keeps values in the cache while it exists.
package struct HeldValues: Sendable {
  private var values: [ObjectIdentifier: CachedValue] = [:]
  private(set) var bytes: Int = 0
  /// Why `prepare` got nothing from the bucket. A read that must not wait cannot find that out.
  package var failure: CommitLogError?
  /// For the read that `prepare` was called for.
  package var prepared: PreparedRead?

  mutating func add(_ value: CachedValue) {
    if values.updateValue(value, forKey: ObjectIdentifier(value)) == nil {
      bytes += value.memoryBytes
    }
  }
}

/// The verified records of a part or a block.
final class RecordBuffer: CachedValue, @unchecked Sendable {
  let bytes: UnsafeRawBufferPointer
  private let region: ReadRegion

  init(_ bytes: UnsafeRawBufferPointer, in region: ReadRegion) {
    (self.bytes, self.region) = (bytes, region)
  }

  override var memoryBytes: Int { region.memory.count }
}

/// What all readers of a log share: blocks and tables of packs, decoded batches, and large parts that were read only in part. Any thread.
///
/// The oldest are evicted first, but none while a reader holds it. So the reported size includes all decoded bytes.
package final class RecordCache: Sendable {
  /// Committed parts and packs never change.
  struct Key: Hashable {
    enum Kind {
      /// Of a log and an offset.
      case part, entry, streak
      /// Of a pack and an entry.
      case longMerged
      /// Of a log.
      case gathered
      /// Of a pack and a place in it.
      case directory, places, headers, content, links, merged
    }

    let kind: Kind
    let owner: UInt64
    let place: UInt64

    init(_ kind: Kind, _ owner: UInt64, _ place: UInt64) {
      (self.kind, self.owner, self.place) = (kind, owner, place)
    }
    init(_ part: PartHeader) { self.init(.part, part.log, part.baseOffset) }
  }

  private struct Entry {
    var value: CachedValue
    /// Includes the entry.
    let bytes: Int
    /// Whether it takes far more bytes to make than it has, so that it stays while there is room.
    let isCostly: Bool
    /// Since the last `evictIdle`.
    var wasUsed: Bool = true

    mutating func isHeld() -> Bool { !isKnownUniquelyReferenced(&value) }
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
      bytes -= entries.remove(at: place).value.bytes
    }
  }

  private let state: Mutex<State> = Mutex(State())
  private let readAhead: ReadAhead?

  init(beside readAhead: ReadAhead? = nil) { self.readAhead = readAhead }

  var limit: Int { state.withLock { $0.limit } }

  /// - Parameter report: gets each new size, before the memory is allocated. It must not use the cache.
  package func limit(to bytes: Int, report: @escaping @Sendable (_ bytes: Int) -> Void) {
    state.withLock { ($0.limit, $0.report) = (bytes, report) }
  }

  /// Frees the values that no reader has used since the last call.
  package func evictIdle() {
    readAhead?.evictIdle()
    state.withLock { state in
      guard !state.order.isEmpty else { return }
      for _ in 0..<state.order.count {
        state.visitOldest { !exchange(&$0.wasUsed, with: false) && !$0.isCostly && !$0.isHeld() }
      }
      state.grow(by: 0)
    }
  }

  /// All keys of a kind have values of one type.
  func value<Value: CachedValue>(_ key: Key) -> Value? {
    state.withLock { state in
      guard let place = state.entries.index(forKey: key) else { return nil }
      state.entries.values[place].wasUsed = true
      return state.entries.values[place].value as? Value
    }
  }

  /// Returns the value that the cache has now: another thread may have been faster.
  @discardableResult
  func add<Value: CachedValue>(_ value: Value, as key: Key, reserved: Int = 0) -> Value {
    state.withLock { state in
      if let known = state.entries[key]?.value as? Value {
        state.grow(by: -reserved)
        return known
      }
      let entry: Entry = Entry(
        value: value, bytes: value.memoryBytes + 256,
        isCostly: key.kind == .links || key.kind == .places)
      state.grow(by: entry.bytes - reserved)
      state.entries[key] = entry
      state.order.append(key)
      return value
    }
  }

  func replace(_ key: Key, by value: CachedValue) {
    let entry: Entry = Entry(value: value, bytes: value.memoryBytes + 256, isCostly: false)
    state.withLock { state in
      let old: Entry? = state.entries.updateValue(entry, forKey: key)
      if old == nil { state.order.append(key) }
      state.grow(by: entry.bytes - (old?.bytes ?? 0))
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
    if let known: RecordBuffer = cache.value(.init(part)) { return known }
    // The decompressed batch and its records exist at the same time.
    let needed: Int = 2 * part.decodedBytes
    cache.reserve(needed)
    do {
      return cache.add(
        try part.decode(content, with: options.decoder), as: .init(part), reserved: needed)
    } catch {
      cache.reserve(-needed)
      throw .corrupt(file: folder, position: 0, offset: part.baseOffset, what: error.what)
    }
  }
}
