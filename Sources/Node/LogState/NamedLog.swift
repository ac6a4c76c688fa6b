package import ClusterProtocol
package import CommitLog
import Protobuf
import TextFormats

/// The replicated state of one named log.
package struct NamedLog: Keyed, Equatable {
  /// What seldom changes. Shared by all copies of the log's state.
  private final class Facts: Sendable, Equatable {
    let name: String
    let created: UInt64
    let creator: String
    let settings: LogSettings
    let compaction: CompactionState?
    let graces: RetentionGraces?
    let erasures: UInt64

    init(
      _ name: String, _ created: UInt64, _ creator: String, _ settings: LogSettings,
      _ compaction: CompactionState? = nil, _ graces: RetentionGraces? = nil, erasures: UInt64 = 0
    ) {
      self.erasures = erasures
      self.name = name
      self.created = created
      self.creator = creator
      self.settings = settings
      self.compaction = compaction
      self.graces = graces?.all.isEmpty == false ? graces : nil
    }

    static func == (left: Facts, right: Facts) -> Bool {
      (left.name, left.created, left.settings) == (right.name, right.created, right.settings)
        && left.creator == right.creator && left.compaction == right.compaction
        && left.graces == right.graces && left.erasures == right.erasures
    }
  }

  /// What few logs have. Each reference in a log makes commits slower, which copy their neighbors.
  private final class Extras: Sendable, Equatable {
    let stream: StreamState?
    let times: SubtreeTimes
    let ends: [DeletedLog]

    init?(_ stream: StreamState?, _ times: SubtreeTimes, _ ends: [DeletedLog]) {
      guard stream != nil || !times.ofRoots.isEmpty || !ends.isEmpty else { return nil }
      (self.stream, self.times, self.ends) = (stream, times, ends)
    }

    static func == (left: Extras, right: Extras) -> Bool {
      left.stream == right.stream && left.times == right.times && left.ends == right.ends
    }
  }

  private var facts: Facts
  private var extras: Extras?
  /// Whether the settings limit what the log keeps, or it has graces. Stored here, so that a scan of all logs does not have to load `facts`.
  private var hasLimits: Bool
  /// Whether no setting can refuse an append.
  private(set) var isWritable: Bool
  package private(set) var compacts: Bool = false
  package private(set) var isQueue: Bool = false
  package private(set) var holdsJSON: Bool = false
  package private(set) var isIndexed: Bool = false
  /// Whether it is a queue, or has the notes of one.
  package private(set) var belongsToQueue: Bool = false
  /// Whether compaction is on, and there are records that no pass has seen, tombstones, or spared dead letters.
  package private(set) var awaitsCompaction: Bool = false
  /// The codec of the last compressed batch; 0 if there was none. A pack that cuts a batch forgets its codec.
  package internal(set) var codec: UInt8 = 0
  /// Number of records in the last part's entry, up to the end of that part; 0 if unknown.
  private(set) var lastRecord: UInt32 = 0
  package private(set) var parts: PartTree
  /// Without records, only its offset and bytes have a meaning.
  package private(set) var start = NamedLogStart()
  /// Size of all parts that the log has ever had.
  package private(set) var totalBytes: UInt64 = 0
  /// Log time of the last part, in nanoseconds since 1970; 0 if there was none.
  package private(set) var lastTime: UInt64 = 0
  private var maxTimestamp: UInt64 = 0
  /// The first record of an open transaction, and its entry; `.max` and 0 if there is none.
  private var openOffset: UInt64 = .max
  private var openIndex: UInt64 = 0
  private var subtreeTimes: SubtreeTimes { extras?.times ?? SubtreeTimes() }
  /// As in `settings`. Each append reports it.
  package private(set) var partitions: UInt32 = 0

  init(id: UInt64, name: String, settings: LogSettings, at time: UInt64, creator: String = "") {
    facts = Facts(name, time, creator, settings)
    hasLimits = settings.hasLimits
    isWritable = settings.isWritable
    parts = PartTree(log: id)
    copyFacts()
  }

  /// Counted from 1. A name that is created again gets a new id.
  @inlinable package var id: UInt64 { parts.log }
  var key: UInt64 { id }
  static func distance(from first: UInt64, to key: UInt64) -> Int? { Int(exactly: key &- first) }
  package var name: String { facts.name }
  /// Log time of the creation, in nanoseconds since 1970.
  package var created: UInt64 { facts.created }
  /// The subject for whose limit the log counts; empty if unknown.
  var creator: String { facts.creator }
  @inlinable package var offsets: Range<UInt64> { start.offset..<parts.endOffset }
  /// The first offset in an open transaction, or else the end. It never falls.
  package var stableEnd: UInt64 { min(openOffset, parts.endOffset) }
  /// The entry with the first open record; nil if there is none. It may be an earlier one if open records were truncated.
  package var firstOpenIndex: UInt64? { openIndex == 0 ? nil : openIndex }
  package var isNotes: Bool { belongsToQueue && !isQueue }
  package var isClosed: Bool { facts.settings.isClosed }
  /// As in `settings`, which are slow to copy.
  package var idleMs: Int64 { facts.settings.idleMs }
  /// The timestamp from which the highest one of the next part counts.
  package var timestampOfNextPart: UInt64 { extras?.times.ofNextLinks(in: parts) ?? maxTimestamp }
  package var removed: DeletionVector { parts.removed }
  /// Number of records that are neither deleted nor removed.
  package var records: UInt64 { parts.endOffset - start.offset - removed.count }
  /// Their size, as they were appended.
  package var bytes: UInt64 { max(totalBytes - start.bytes, removed.bytes) - removed.bytes }
  /// What counts for `limits.deletionVectorBytes`. The end of a job is never refused, and a queue's own limit bounds its vectors.
  package var limitedVectorBytes: Int { belongsToQueue ? 0 : removed.encodedBytes }
  /// Number of unfinished jobs; 0 unless it is a queue.
  var jobs: UInt64 { isQueue ? records : 0 }
  /// Whether the log has limits of its own, or a start to look up.
  package var isLimited: Bool { hasLimits || start.isRough }

  /// Whether it may have deleted records in this entry or a later one.
  @inline(__always) package func isTrimmed(fromEntry index: UInt64) -> Bool {
    start.offset > 0 && lastDeleted?.entry ?? .max >= index
  }

  package var settings: LogSettings {
    get { facts.settings }
    set {
      facts = Facts(
        name, created, creator, newValue, facts.compaction, facts.graces, erasures: erasures)
      isWritable = newValue.isWritable
      copyFacts()
    }
  }

  package internal(set) var compaction: CompactionState {
    get { facts.compaction ?? CompactionState() }
    set {
      facts = Facts(name, created, creator, settings, newValue, facts.graces, erasures: erasures)
      copyFacts()
    }
  }

  package internal(set) var graces: RetentionGraces {
    get { facts.graces ?? RetentionGraces() }
    set {
      facts = Facts(
        name, created, creator, settings, facts.compaction, newValue, erasures: erasures)
      copyFacts()
    }
  }

  /// How many entries have erased records. A guard from before one of them needs `RecentRemovals`.
  package internal(set) var erasures: UInt64 {
    get { facts.erasures }
    set {
      facts = Facts(
        name, created, creator, settings, facts.compaction, facts.graces, erasures: newValue)
    }
  }

  /// Number of the last records that retention spares because of `graces`.
  package var graceRecords: UInt64 {
    guard let first = facts.graces?.all.first else { return 0 }
    return removed.keptCount(in: (first.offset..<UInt64.max).clamped(to: offsets))
  }

  /// Ascending; see `keptEnd`.
  var earlierEnds: [DeletedLog] {
    get { extras?.ends ?? [] }
    set { extras = Extras(extras?.stream, subtreeTimes, newValue) }
  }

  /// Whether compaction is on, or has had a pass.
  package var mayBeCompacted: Bool { compacts || facts.compaction != nil }

  /// The first offset that no complete pass has seen.
  package var compactedEnd: UInt64 {
    min(max(facts.compaction?.offset ?? 0, start.offset), parts.endOffset)
  }

  private mutating func copyFacts() {
    hasLimits = facts.settings.hasLimits || facts.graces != nil
    (compacts, partitions) = (facts.settings.compacts, facts.settings.partitions)
    isQueue = facts.settings.queue != nil
    holdsJSON = facts.settings.holdsJSON
    isIndexed = facts.settings.isIndexed
    belongsToQueue = isQueue || facts.settings.isNotes
    awaitsCompaction =
      compacts
      && (compactedEnd < parts.endOffset || !compaction.tombstones.isEmpty
        || compaction.sparedEnd > 0)
  }

  mutating func setFirstOpen(_ first: OpenRecords.First?) {
    openOffset = first?.offset ?? .max
    if let first { openIndex = max(openIndex, first.index) } else { openIndex = 0 }
  }

  /// Only for a deliberate bug.
  mutating func forgetRemovals() { parts.removed = DeletionVector() }

  package var stream: StreamState { extras?.stream ?? StreamState() }
  var producerCount: Int { extras?.stream?.producers.count ?? 0 }

  /// Applies what a change in the entry `index` means for `stream`.
  /// - Parameter room: how many producers the log may have.
  mutating func noteStream(_ change: LogChange, in index: UInt64, at time: UInt64, room: Int) {
    let isUse = change.isRead || change.settings?.idleMs ?? 0 > 0
    guard isUse || change.producer != nil || !change.order.isEmpty else { return }
    var state = stream
    if isUse { (state.usedIndex, state.usedTime) = (index, time) }
    if !change.order.isEmpty { state.order = change.order }
    if let producer = change.producer {
      state.note(producer, room: room)
      state.isClosedByProducer = isClosed
    }
    extras = Extras(state, subtreeTimes, earlierEnds)
  }

  /// Adds the log's next part, which is in the entry `index`.
  /// - Parameter mayBeAhead: whether the cluster has `FeatureLevel.futureTimestamps`, and with it `NamedLogStart.deletedIndex`.
  package mutating func add(
    _ part: PartHeader, in index: UInt64, lastRecord: UInt32 = 0, mayBeAhead: Bool = false
  ) {
    self.lastRecord = lastRecord
    if offsets.isEmpty {
      start = NamedLogStart(part.baseOffset, in: part, of: index)
      if mayBeAhead, let last = parts.roots.last {
        (start.deletedIndex, start.deletedPosition) = (last.index, last.position)
      }
    }
    if !parts.hasAscendingTimes || mayBeAhead && SubtreeTimes.isAhead(part) {
      var times: SubtreeTimes = subtreeTimes
      times.add(part, to: parts, highest: maxTimestamp)
      (extras, parts.hasAscendingTimes) = (Extras(extras?.stream, times, earlierEnds), false)
    }
    parts.add(part, in: index)
    // `bytesBefore` also counts a change that precedes the part in its entry.
    totalBytes = max(totalBytes, part.bytesBefore) + part.bytes
    lastTime = part.logTime
    awaitsCompaction = compacts
    maxTimestamp = max(maxTimestamp, part.maxTimestamp)
  }

  /// Adds those of these offsets that the log has to its deletion vector.
  package mutating func remove(_ records: DeletionVector) {
    parts.removed.add(records, in: offsets)
  }

  /// Where the log starts once the records before `offset` are deleted: directly after the last of them. So a reader among
  /// the removed offsets that follow is not told of a loss.
  package func start(deletingBefore offset: UInt64) -> UInt64 { removed.endOfKept(before: offset) }

  /// The run with the record before the start; nil if there is none, or it has not been looked up.
  package var lastDeleted: RunPlace? {
    if offsets.isEmpty { return parts.roots.last.map { ($0.index, $0.position) } }
    return start.deletedIndex == 0 ? nil : (start.deletedIndex, start.deletedPosition)
  }

  /// Moves the start forward, never back.
  package mutating func moveStart(to wanted: NamedLogStart) {
    guard (start.offset...parts.endOffset).contains(wanted.offset) else { return }
    let offset: UInt64 = start(deletingBefore: wanted.offset)
    let new: NamedLogStart = offset == wanted.offset ? wanted : NamedLogStart(roughly: offset)
    if offset > start.offset || new.deletedIndex > 0 {
      (start.deletedIndex, start.deletedPosition) = (new.deletedIndex, new.deletedPosition)
    }
    // The vector's bytes before the start must not count for the log again.
    start.bytes += removed.bytes(in: 0..<offset)
    parts.removed.trim(before: offset)
    start.offset = offset
    start.index = max(start.index, new.index)
    start.bytes = offsets.isEmpty ? totalBytes : min(totalBytes, max(start.bytes, new.bytes))
    start.partBytes = new.partBytes
    start.time = max(start.time, new.time)
    start.isRough = new.isRough && !offsets.isEmpty
    copyFacts()
  }
}

extension LogSettings {
  /// Whether the content type says that each value is a JSON text.
  package var holdsJSON: Bool {
    guard !contentType.isEmpty else { return false }
    let type: String = MediaType.essence(of: contentType)
    return type == "application/json" || type.hasSuffix("+json")
  }

  fileprivate var isWritable: Bool {
    !isClosed && readOnly <= 0 && expires == 0 && queue == nil && !holdsJSON && !isIndexed
  }
  fileprivate var hasLimits: Bool {
    retentionBytes > 0 || retentionMs > 0 || retentionRecords > 0 || expires > 0 || idleMs > 0
  }
}

extension NamedLogStart {
  /// Whether the part with the first record is unknown. A start in an open transaction stays rough after that is looked up.
  package var lacksPart: Bool { isRough && partBytes == 0 }

  /// The start at `offset`, which is in this part of the entry `index`.
  package init(_ offset: UInt64, in part: PartHeader, of index: UInt64) {
    self.init()
    self.offset = offset
    self.index = index
    bytes = part.bytesBefore
    partBytes = part.bytes
    time = part.logTime
  }

  /// The start at `offset`, whose part is not known.
  package init(roughly offset: UInt64) {
    self.init()
    self.offset = offset
    isRough = true
  }
}

// MARK: - In checkpoints

extension NamedLog {
  init(_ state: NamedLogState) {
    facts = Facts(
      state.name, state.created, state.creator, state.settings ?? LogSettings(), state.compaction,
      state.graces, erasures: state.erasures)
    hasLimits = facts.settings.hasLimits
    isWritable = facts.settings.isWritable
    let numbers = state.roots
    parts = PartTree(
      log: state.id, count: state.parts,
      roots: stride(from: 0, to: numbers.count - 3, by: 4).map {
        PartLink(
          index: numbers[$0], endOffset: numbers[$0 + 1],
          position: UInt32(truncatingIfNeeded: numbers[$0 + 2]),
          length: UInt32(truncatingIfNeeded: numbers[$0 + 3]))
      })
    totalBytes = state.bytes
    start = state.start ?? NamedLogStart()
    start.offset = min(start.offset, parts.endOffset)
    start.bytes = min(start.bytes, totalBytes)
    lastTime = state.lastTime
    lastRecord = state.lastRecord
    codec = UInt8(clamping: state.codec)
    maxTimestamp = state.maxTimestamp
    extras = Extras(
      state.stream,
      SubtreeTimes(state.rootTimestamps.count == parts.roots.count ? state.rootTimestamps : []),
      state.earlierEnds)
    parts.hasAscendingTimes = subtreeTimes.ofRoots.isEmpty
    if let vector = DeletionVector(encoded: state.removed),
      vector.count(in: offsets) == vector.count
    {
      parts.removed = vector
    }
    copyFacts()
  }

  /// Writes the fields of a `NamedLogState`. Building one first would take five times as long, for each log at each checkpoint.
  func write(to writer: inout WireWriter) {
    writer.varint(1, id)
    writer.string(2, facts.name)
    writer.nested(3) { facts.settings.write(to: &$0) }
    writer.fixed64(4, facts.created)
    writer.nested(5) { start.write(to: &$0) }
    writer.varint(6, totalBytes)
    writer.varint(7, parts.count)
    writer.fixed64(8, lastTime)
    writer.fixed64(9, maxTimestamp)
    if !parts.roots.isEmpty {
      writer.nested(10) { writer in
        for root in parts.roots {
          writer.rawVarint(root.index)
          writer.rawVarint(root.endOffset)
          writer.rawVarint(UInt64(root.position))
          writer.rawVarint(UInt64(root.length))
        }
      }
    }
    if let stream = extras?.stream { writer.message(11, stream) }
    writer.string(12, facts.creator)
    writer.varint(13, lastRecord)
    writer.packed(14, subtreeTimes.ofRoots) { $0.rawVarint($1) }
    writer.bytes(15, removed.encoded)
    if let compaction = facts.compaction { writer.message(16, compaction) }
    if let extras { writer.messages(17, extras.ends) }
    writer.varint(18, UInt32(codec))
    if let graces = facts.graces { writer.message(19, graces) }
    writer.varint(20, facts.erasures)
  }
}
