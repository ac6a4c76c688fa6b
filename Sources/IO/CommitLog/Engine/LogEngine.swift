import Synchronization

/// A log on any kind of disk, with one writer at a time and concurrent readers.
package final class LogEngine<D: Disk>: Sendable {
  package let identity: LogIdentity
  package let options: CommitLog.Options
  package let disk: D
  package let reserve: Reserve<D>
  package let cache: RecordCache
  let bucket: ReadAhead
  /// How many read calls it took to open the log, and how many bytes they read.
  package let openStatistics: ReadStatistics
  private let writer: Mutex<LogWriter<D>>
  private let box: LogViewBox<D.File>
  private let home: DataFolder
  private let level: Atomic<UInt32>
  /// Held while the file with `level` is written.
  private let raising: Mutex<Void> = .init(())
  private let savedMark = Atomic<UInt64>(0)
  private let live: Mutex<LiveLogs?> = Mutex(nil)

  /// Explains to a reader with an older state what packs lack. Set it before a pack is written as of this state.
  package var liveLogs: LiveLogs? {
    get { live.withLock { $0 } }
    set { _ = live.withLock { exchange(&$0, with: newValue) } }
  }

  /// Opens the data folder at `path`, and creates it if it does not exist.
  package convenience init(
    _ path: String, disk: D, options: CommitLog.Options
  ) throws(CommitLogError) {
    try self.init(path, disk: disk, options: options, origin: nil)
  }

  /// Opens the data folder at `path`, and creates it if it does not exist.
  ///
  /// - Parameter restart: called with the log's own folder before its files are read. If a crash interrupted
  ///   `restart`, returns the argument of that call, else nil.
  package convenience init(
    _ path: String, disk: D, options: CommitLog.Options,
    restart: (_ folder: String) throws(CommitLogError) -> LogRestart?
  ) throws(CommitLogError) {
    try self.init(path, disk: disk, options: options, origin: nil, restart: restart)
  }

  /// - Parameter origin: where a new log starts. If it is given, `path` must not contain a log.
  @_optimize(none)  // Swift 6.3 crashes when it optimizes this in another module.
  init(
    _ path: String, disk: D, options: CommitLog.Options, origin: LogOrigin?,
    restart: (_ folder: String) throws(CommitLogError) -> LogRestart? = { _ in nil }
  ) throws(CommitLogError) {
    let options = options.checked()
    let folder = DataFolder(path: path)
    let before = disk.readCounter.statistics
    try disk.makeFolder(path)
    let lock = try disk.lock(folder.lockFile, folder: path)
    let found = try LogIdentity(ofDataFolder: path, disk: disk)
    precondition(origin == nil || found == nil, "\(path) holds a log already")
    let identity =
      if let found { found } else { try LogEngine.create(folder, disk, options, origin) }
    let logFolder = folder.logFolder(identity.logInstanceID)
    let reserve = Reserve(disk, in: logFolder, isEnabled: options.keepsReserve)
    if let restart = try restart(logFolder) {
      try LogEngine.finish(restart, identity, disk, logFolder, options, reserve)
    }
    var recovery = try Recovery(
      disk, folder: logFolder, identity: identity, options: options, reserve: reserve)
    // A simulation has to be repeatable.
    let bucket: ReadAhead = ReadAhead(options.store, hasThreads: D.self == LinuxDisk.self)
    let writer = try recovery.run(lock: lock, bucket: bucket)
    self.bucket = bucket
    cache = RecordCache(beside: bucket)
    let after = disk.readCounter.statistics
    openStatistics = ReadStatistics(
      reads: after.reads - before.reads, bytes: after.bytes - before.bytes)
    self.identity = identity
    home = folder
    level = Atomic(identity.featureLevel)
    self.options = options
    self.disk = disk
    self.reserve = reserve
    self.folder = writer.folder
    box = writer.box
    self.writer = Mutex(writer)
  }

  /// Creates an empty log. Writes the identity file last, because that file makes the folder a data folder.
  private static func create(
    _ folder: DataFolder, _ disk: D, _ options: CommitLog.Options, _ origin: LogOrigin?
  ) throws(CommitLogError) -> LogIdentity {
    try folder.checkUnused(disk)
    let identity = origin?.identity ?? options.newIdentity()
    let start = origin?.meta ?? LogMeta()
    let logFolder = folder.logFolder(identity.logInstanceID)
    try disk.makeFolder(logFolder)
    let header = SegmentHeader(
      identity: identity, baseOffset: start.nextOffset, firstIndex: start.firstIndex,
      termBefore: start.lastTerm)
    let name = Segment<D.File>.name(
      baseOffset: header.baseOffset, firstIndex: header.firstIndex, sharesBase: false)
    let meta = try disk.create(DataFolder.metaFile(in: logFolder))
    _ = try MetaFile(creating: meta, logInstanceID: identity.logInstanceID, start)
    _ = try LogWriter.makeSegment(header, name: name, disk, logFolder, options)
    try disk.syncFolder(logFolder)
    try disk.syncFolder(folder.logsFolder)
    try folder.writeIdentity(identity, disk)
    return identity
  }

  /// Gives the data folder the id of another cluster; durable on return. This object uses the old id until the log is
  /// opened again.
  package func writeIdentity(of cluster: UniqueID) throws(CommitLogError) {
    var renamed = identity
    renamed.clusterID = cluster
    renamed.featureLevel = featureLevel
    try home.writeIdentity(renamed, disk)
  }

  /// The feature level that a version of distlog needs to open the data folder.
  package var featureLevel: UInt32 { level.load(ordering: .acquiring) }

  /// Raises the data folder's feature level, so that older versions refuse to open it; durable on return.
  package func raiseFeatureLevel(to new: UInt32) throws(CommitLogError) {
    try raising.withLock { (_) throws(CommitLogError) in
      guard new > featureLevel else { return }
      var raised = identity
      raised.featureLevel = new
      do throws(CommitLogError) {
        try home.writeIdentity(raised, disk)
      } catch .diskFull where reserve.largestFile > 0 || featureLevel < FeatureLevel.floor {
        // Below the floor no deletion commits, and the reserve of version 1.0 has only its file for checkpoints.
        let file = try reserve.create(
          folder + "/identity.new", bytes: UInt64(DataFolder.identityText(raised).utf8.count),
          isCheckpoint: featureLevel < FeatureLevel.floor)
        try home.writeIdentity(raised, through: file, disk)
      }
      level.store(new, ordering: .releasing)
    }
  }

  var currentView: LogView<D.File> { box.current }
  /// The path of the log's own folder, which contains the segments.
  package let folder: String

  package var tail: LogTail { box.current.tail }
  package var offsets: Range<UInt64> { box.current.offsets }
  package var segmentCount: Int { box.current.segments.count }
  package var sizeBytes: UInt64 { localPacks.reduce(segmentBytes.all) { $0 + $1.bytes } }

  /// Disk space that the open segment has taken for its next entries.
  package var unwrittenBytes: UInt64 {
    box.current.segments.last.map { segment in
      let (reserved, end) = (segment.reserved, segment.end)
      return reserved - min(reserved, end)
    } ?? 0
  }

  /// Append time of the oldest entry in the log, ns since 1970; nil if the log is empty.
  package func firstLogTime() throws(CommitLogError) -> UInt64? {
    try consistently { (view) throws(CommitLogError) in
      guard let segment = view.segments.first(where: { !$0.isEmpty }) else { return nil }
      return try segment.frame(at: 0).header.logTime
    }
  }

  /// Runs the lookup `body`. If it fails because the log's end was truncated meanwhile, runs it again.
  func consistently<Value>(
    _ body: (LogView<D.File>) throws(CommitLogError) -> Value
  ) throws(CommitLogError) -> Value {
    while true {
      let view = box.current
      if view.isClosed { throw .closed }
      do throws(CommitLogError) {
        return try body(view)
      } catch {
        guard box.current.epoch != view.epoch else { throw error }
      }
    }
  }

  // MARK: Writing

  /// Appends `records` as one frame; durable on return.
  package func append(_ records: [Record]) throws(CommitLogError) -> Range<UInt64> {
    guard !records.isEmpty else { throw .emptyBatch }
    let size = records.reduce(0) { $0 + $1.sizeBound }
    let batch = FrameBatch(capacity: size + FrameHeader.size)
    return try writer.withLock { (writer) throws(CommitLogError) in
      try writer.checkWritable()
      let tail = writer.view.tail
      batch.begin(
        kind: .data, index: tail.nextIndex, term: max(1, tail.lastTerm),
        baseOffset: tail.nextOffset, logTime: max(options.clock(), tail.lastLogTime),
        commitMark: tail.commitMark, maxTimestampSoFar: tail.maxTimestamp)
      for record in records { batch.append(record) }
      guard batch.openBodyBytes <= FrameHeader.maxBodyBytes else {
        throw .batchTooLarge(bytes: batch.openBodyBytes, limit: FrameHeader.maxBodyBytes)
      }
      batch.end()
      if let error = writer.write([batch]).error { throw error }
      return tail.nextOffset..<tail.nextOffset + UInt64(records.count)
    }
  }

  /// Writes `batches`; see `LogWriter.write`.
  @_specialize(where D == LinuxDisk)
  package func write(
    _ batches: [FrameBatch], committed: UInt64 = 0
  ) -> (written: Int, error: CommitLogError?) {
    writer.withLock { $0.write(batches, committed: committed) }
  }

  package func noteCommitted(_ index: UInt64) { writer.withLock { $0.noteCommitted(index) } }

  /// Raises the commit mark to `index` and makes it durable; see `LogWriter.saveCommitMark`. Call about once a second.
  package func saveCommitMark(_ index: UInt64) throws(CommitLogError) {
    try withWriter { (writer) throws(CommitLogError) in
      try writer.saveCommitMark(index)
      savedMark.store(writer.meta.durableCommitMark, ordering: .releasing)
    }
  }

  /// The mark that was durable after the last `saveCommitMark`. Does not wait for the disk.
  package var savedCommitMark: UInt64 { savedMark.load(ordering: .acquiring) }

  package func truncateSuffix(from offset: UInt64) throws(CommitLogError) {
    try writer.withLock { (writer) throws(CommitLogError) in
      try writer.truncateSuffix(from: offset)
    }
  }

  package func truncateSuffix(fromIndex index: UInt64) throws(CommitLogError) {
    try writer.withLock { (writer) throws(CommitLogError) in
      try writer.truncateSuffix(fromIndex: index)
    }
  }

  package func truncatePrefix(before offset: UInt64) throws(CommitLogError) {
    try writer.withLock { (writer) throws(CommitLogError) in
      try writer.truncatePrefix(before: offset)
    }
  }

  /// Runs `body` with exclusive access to the writer.
  func withWriter<Value: Sendable>(
    _ body: (inout LogWriter<D>) throws(CommitLogError) -> Value
  ) throws(CommitLogError) -> Value {
    // Closing a removed file frees its space, which takes long. This keeps it open until appends can go on.
    let before = box.current
    defer { withExtendedLifetime(before) {} }
    return try writer.withLock { (writer) throws(CommitLogError) in try body(&writer) }
  }

  /// The same, but throws if the log takes no writes.
  func ifWritable<Value: Sendable>(_ body: (inout LogWriter<D>) throws(CommitLogError) -> Value)
    throws(CommitLogError) -> Value
  {
    try withWriter { (writer) throws(CommitLogError) in
      try writer.checkWritable()
      return try body(&writer)
    }
  }

  package func close() throws(CommitLogError) {
    defer { bucket.stop() }
    try writer.withLock { (writer) throws(CommitLogError) in try writer.close() }
  }

  // MARK: Look-ups

  /// Offset of the first record whose batch was appended at `time` (ns since 1970) or later; nil if there is none.
  package func offset(atLogTime time: UInt64) throws(CommitLogError) -> UInt64? {
    try consistently { (view) throws(CommitLogError) in
      guard let frame = try view.firstFrame(where: { $0.logTime >= time }) else { return nil }
      let offset = max(frame.header.baseOffset, view.startOffset)
      return offset < view.tail.nextOffset ? offset : nil
    }
  }

  /// Append time of the record before the offset `end`, ns since 1970; nil if that record is not in the log.
  package func lastLogTime(below end: UInt64, reach: Reach) throws(CommitLogError) -> UInt64? {
    try consistently { (view) throws(CommitLogError) in
      guard view.startOffset < end else { return nil }
      if end <= view.floorOffset {
        return try view.defaultPiece(holding: end - 1, packLoader(reach))?.part.logTime
      }
      return try view.firstFrame(where: { $0.nextOffset >= end })?.header.logTime
    }
  }

  /// Finds a record by its timestamp, as `CommitLog.offset(at:)` does, but only from the offset `first` on, and below `end`.
  ///
  /// - Parameter end: end of the committed records. Later ones may still be replaced by records with other timestamps.
  package func offset(
    at timestamp: UInt64, from first: UInt64 = 0, below end: UInt64, reach: Reach
  ) throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64)? {
    try consistently { (view) throws(CommitLogError) in
      let start = max(first, view.startOffset)
      guard view.tail.maxTimestamp >= timestamp, start < min(end, view.tail.nextOffset),
        let batch = try view.firstBatch(reaching: timestamp, packLoader(reach)),
        batch.lowerBound < end
      else { return nil }
      let reader = EngineReader(self, reach: reach)
      var found: (offset: UInt64, timestamp: UInt64)?
      try reader.records(
        from: max(batch.lowerBound, start), to: batch.upperBound
      ) { (record) in
        guard found == nil, record.timestamp >= timestamp else { return }
        found = (record.offset, record.timestamp)
      }
      if let found { return found }
      try reader.records(from: start, to: start + 1) { (record) in
        found = (record.offset, record.timestamp)
      }
      return found
    }
  }
}

extension LogView {
  /// The offsets of the first readable batch up to which there is a record with this timestamp or a later one.
  fileprivate func firstBatch(reaching timestamp: UInt64, _ loader: PackLoader<File>)
    throws(CommitLogError) -> Range<UInt64>?
  {
    // A recent time needs no bucket.
    let isRecent: Bool =
      lastEvicted > 0 && firstIndex < tail.nextIndex
      ? try header(at: firstIndex).maxTimestamp < timestamp : false
    let packed: Piece? =
      isRecent
      ? nil
      : try firstPiece(ofDefault: true, loader) {
        $0.part.maxTimestamp >= timestamp && $0.part.endOffset > startOffset
      }
    if let part = packed?.part { return part.baseOffset..<part.endOffset }
    guard let frame = try firstFrame(where: { $0.maxTimestamp >= timestamp }) else { return nil }
    guard frame.header.nextOffset <= startOffset else { return frame.header.offsets }
    // This frame is still on disk, but before the log's start.
    return try segments[segment(ofOffset: startOffset)].frame(holding: startOffset).header.offsets
  }

  /// Binary search for the first frame that matches `fits`. All frames after a match must match, too.
  func firstFrame(
    where fits: (FrameHeader) -> Bool
  ) throws(CommitLogError) -> FramePlace? {
    var low = firstIndex
    var high = tail.nextIndex
    var found: FramePlace?
    while low < high {
      let middle = low + (high - low) / 2
      let segment = segments[segment(ofIndex: middle)]
      let place = try segment.frame(at: Int(middle - segment.firstIndex))
      if fits(place.header) {
        found = place
        high = middle
      } else {
        low = middle + 1
      }
    }
    return found
  }
}

extension Record {
  /// Upper limit for the record's encoded size in bytes.
  fileprivate var sizeBound: Int {
    headers.reduce(value.count + key.count + RecordFormat.maxOverhead) {
      $0 + $1.name.utf8.count + $1.value.count + 30
    }
  }
}

extension FrameBatch {
  package func append(_ record: Record) {
    record.withFields { append($0) }
  }
}

extension Record {
  /// Passes the record's fields to `body`, with the headers encoded. The pointers are valid only during the call.
  package func withFields(_ body: (RecordFields) -> Void) {
    let headers = RecordFormat.headersAndFlags(of: self)
    value.withUnsafeBytes { value in
      key.withUnsafeBytes { key in
        headers.withUnsafeBytes { headers in
          body(
            RecordFields(
              value: value, key: key, headers: headers, timestamp: timestamp, crc32c: crc32c))
        }
      }
    }
  }
}
