import ClusterProtocol
import CommitLog
import LogAPI
package import Replication
import LogState
import Protobuf
import Raft

/// Validates the records of all protocols before they are appended: an entry cannot be refused once it is in the log.
package final class RequestValidator: Sendable {
  package let limits: ServiceLimits
  /// Returns the current time in nanoseconds since 1970. Called only for records with a timestamp of their own.
  let clock: @Sendable () -> UInt64

  init(limits: ServiceLimits, clock: @escaping @Sendable () -> UInt64) {
    self.limits = limits
    self.clock = clock
  }

  /// The latest timestamp that a record may have now, in nanoseconds since 1970.
  package var latestTimestamp: UInt64 { clock() &+ limits.timestampAhead }

  /// Copies the records of a request into `batch`. If the request is invalid, copies nothing and returns the reason.
  ///
  /// - Parameters:
  ///   - log: the request's log, which the caller has checked; nil for the default log.
  ///   - isAtomic: whether the request is one of an atomic append. It must have passed `check`.
  ///   - partitions: of the log, as far as this server knows. Used only with a partitioner.
  ///   - check: without one, a request with guards is refused.
  package func add(
    _ parsed: inout ParsedRequest, log: String?, isAtomic: Bool = false, to batch: AppendBatch,
    for caller: any AppendCaller, check: WriteCheck? = nil,
    partitions: @autoclosure () -> Int32? = nil
  ) -> OperationError? {
    if let refusal = parsed.prepared?.refusal { return refusal }
    if let refusal = refusal(of: parsed.view) { return refusal }
    guard check != nil || !parsed.view.hasGuards else {
      return .invalid("guards", "only Produce and ProduceAll take guards")
    }
    batch.begin()
    var hasKey: Bool = false
    if let prepared = parsed.prepared {
      for record in prepared.records {
        _ = add(record, at: nil, to: batch, isChecked: true)
        hasKey = hasKey || record.hasKey
      }
    } else if parsed.view.hasRecord {
      hasKey = parsed.view.record.hasKey
      if let refusal = add(parsed.view.record, at: nil, to: batch, isChecked: isAtomic) {
        return refusal
      }
    } else {
      var (records, index) = (parsed.view.records, 0)
      while let record = records.next() {
        if let refusal = add(record, at: index, to: batch, isChecked: isAtomic) { return refusal }
        index += 1
        hasKey = hasKey || record.hasKey
      }
    }
    var condition = AppendBatch.Condition(expectedOffset: parsed.view.expectedOffset)
    condition.needsQueue = LogName.needsQueue(parsed.view.log)
    condition.check = check.map(Unmanaged.passUnretained)
    if parsed.view.producerID != 0 {
      condition.producer = ProducerStamp(
        id: parsed.view.producerID, epoch: parsed.view.producerEpoch, sequence: parsed.view.sequence
      )
    }
    if parsed.view.partitioner != .unspecified {
      condition.route = .passRetained(route(of: parsed, among: partitions()))
    } else if log != nil, hasKey || condition.expectedOffset != nil {
      condition.needsOnePartition = LogName.isPlain(parsed.view.log)
    }
    defer { withExtendedLifetime(check) { condition.route?.release() } }
    batch.keep(
      bytes: parsed.bytes, log: log, isAtomic: isAtomic,
      wantsInlineFailure: parsed.view.inlineFailures,
      condition: condition, for: caller)
    return nil
  }

  /// Does the same as `add` in fewer steps, if the request is valid and has one record without flags, and no condition. Otherwise
  /// copies nothing, and returns false.
  @inline(__always)
  func addSingle(
    _ parsed: inout ParsedRequest, log: String?, to batch: AppendBatch, for caller: any AppendCaller
  ) -> Bool {
    guard parsed.view.hasRecord, parsed.view.recordCount == 0, parsed.prepared == nil,
      parsed.view.producerID == 0, parsed.view.producerEpoch == 0, parsed.view.sequence == 0,
      parsed.view.expectedOffset == nil, parsed.view.partitioner == .unspecified,
      !parsed.view.record.hasEmptyKey, !parsed.view.record.hasNullValue,
      !LogName.needsQueue(parsed.view.log), !parsed.view.hasGuards,
      refusal(of: parsed.view.record, at: nil) == nil
    else { return false }
    batch.add(
      single: RecordFields(parsed.view.record), bytes: parsed.bytes, log: log,
      wantsInlineFailure: parsed.view.inlineFailures,
      needsOnePartition: log != nil && parsed.view.record.hasKey
        && LogName.isPlain(parsed.view.log), for: caller)
    return true
  }

  @inline(never)
  private func route(of parsed: ParsedRequest, among count: Int32?) -> KeyRoute {
    let view = parsed.view
    let records = parsed.prepared?.records ?? (view.hasRecord ? [view.record] : Array(view.records))
    return route(of: records, by: view.partitioner, among: count)
  }

  func route(of records: [RecordView], by partitioner: KeyPartitioner, among count: Int32?)
    -> KeyRoute
  {
    let hashes: [UInt64] = records.map { record in
      partitioner.hash(of: record.key, hasEmptyKey: record.hasEmptyKey).map { UInt64($0) + 1 } ?? 0
    }
    return KeyRoute(hashes: hashes, among: UInt32(count ?? LogName.maxPartitions))
  }

  @inline(never)
  private func refusalOfPartitioner(in request: ProduceRequestView) -> OperationError? {
    guard request.partitioner.isKnown else {
      return .invalid("partitioner", "\(request.partitioner.rawValue) is not a Partitioner")
    }
    guard request.expectedOffset == nil else {
      return .invalid(
        "expected_offset", "cannot be combined with `partitioner`: each partition has its offsets")
    }
    return nil
  }

  /// Why `add` would refuse a request; nil if it is valid.
  func check(_ request: ProduceRequestView) -> OperationError? {
    if let refusal = refusal(of: request) { return refusal }
    if request.hasRecord { return refusal(of: request.record, at: nil) }
    return request.records.enumerated().lazy.compactMap { self.refusal(of: $1, at: $0) }.first {
      _ in
      true
    }
  }

  /// Checks a write to a stream, whose records have only values. Returns its conditions and settings.
  func check(_ request: StreamRequest, _ values: [Range<Int>]) throws(OperationError) -> StreamWrite
  {
    guard LogName.isLog(request.log) else { throw .noSuchLog(request.log) }
    try request.checkPermanentLog()
    guard !values.isEmpty || !LogName.isPermanent(request.log) else {
      throw .invalid("records", "the request has no record")
    }
    for value in values { if let refusal = refusal(ofSize: value.count) { throw refusal } }
    if let headers = request.eventHeaders, let value = values.first {
      // An event is refused like the same record on another route.
      var (record, checked) = (LogAPI.Record(), CheckedRecords(self))
      record.value = [UInt8](repeating: 0, count: value.count)
      record.headers = headers
      try checked.add(record)
    }
    var write = request.write
    write.creates = try request.creates?.settings(isNew: true, now: clock())
    return write
  }

  @inline(__always)
  func refusal(ofCount records: Int) -> OperationError? {
    records <= limits.batchRecords
      ? nil : .invalid("records", "more than \(limits.batchRecords) records in one batch")
  }

  @inline(__always)
  private func refusal(ofSize size: Int) -> OperationError? {
    size <= limits.recordBytes ? nil : .recordTooLarge(size: size, limit: limits.recordBytes)
  }

  @inline(__always)
  private func add(_ record: RecordView, at index: Int?, to batch: AppendBatch, isChecked: Bool)
    -> OperationError?
  {
    if !isChecked, let refusal = refusal(of: record, at: index) {
      batch.drop()
      return refusal
    }
    batch.add(view: record)
    return nil
  }

  /// Checks a request, except the contents of its records. Returns the reason if the request is invalid.
  /// `addSingle` skips this, so it must accept only requests that pass.
  @inline(__always)
  private func refusal(of request: ProduceRequestView) -> OperationError? {
    if let refusal = refusal(ofCount: request.recordCount) { return refusal }
    if request.hasRecord, request.recordCount > 0 {
      return .invalid("records", "`record` and `records` are both set: send one record, or a batch")
    }
    guard request.hasRecord || request.recordCount > 0 else {
      return .invalid("record", "the request has no record: set `record` or `records`")
    }
    if request.partitioner != .unspecified, let refusal = refusalOfPartitioner(in: request) {
      return refusal
    }
    return stampRefusal(of: request)
  }

  /// Limit for sequence numbers, so that adding a count of records cannot overflow. No producer ever reaches it.
  private static let sequenceLimit: UInt64 = 1 << 62

  @inline(__always)
  private func stampRefusal(of request: ProduceRequestView) -> OperationError? {
    guard request.producerID != 0 else {
      guard request.sequence == 0, request.producerEpoch == 0 else {
        return .invalid(
          "producer_id",
          "missing, though a sequence or an epoch is set: get an id from log.v1.Producers/InitProducer"
        )
      }
      return nil
    }
    guard request.sequence < Self.sequenceLimit else {
      return .invalid("sequence", "\(request.sequence) is too large: the limit is 2^62")
    }
    return nil
  }

  /// - Parameter index: the record's position in a batch; nil for a single record.
  func refusal(of record: RecordView, at index: Int?) -> OperationError? {
    func field(_ name: String) -> String {
      index.map { "records[\($0)].\(name)" } ?? "record.\(name)"
    }
    if record.type != 0 {
      return .invalid(field("type"), "\(record.type) is reserved: clients must leave this field 0")
    }
    if record.key.count > limits.keyBytes {
      return .invalid(
        field("key"), "\(record.key.count) bytes, the limit is \(limits.keyBytes)")
    }
    var headerBytes = 0
    if record.headerCount > 0 {
      switch checkHeaders(of: record, field: field("headers")) {
      case .failure(let refusal): return refusal
      case .success(let bytes): headerBytes = bytes
      }
    }
    let size = record.value.count + record.key.count + headerBytes
    if let refusal = refusal(ofSize: size) { return refusal }
    if record.timestamp != 0, case let now = clock(),
      record.timestamp > now &+ limits.timestampAhead
    {
      return .invalid(
        field("timestamp_unix_nano"),
        "\(record.timestamp) is more than 5 minutes ahead of the server's clock (\(now))")
    }
    if record.crc32c != 0 {
      let computed = Self.checksum(of: record)
      guard computed == record.crc32c else {
        return .checksumMismatch(given: record.crc32c, computed: computed, field: field("crc32c"))
      }
    }
    return nil
  }

  /// Checks a record's headers. Returns the total bytes of their names and values, or the reason if one is invalid.
  private func checkHeaders(of record: RecordView, field: @autoclosure () -> String) -> Result<
    Int, OperationError
  > {
    guard record.headerCount <= limits.headers else {
      return .failure(.invalid(field(), "more than \(limits.headers) headers in one record"))
    }
    var bytes = 0
    for (index, header) in record.headerViews.enumerated() {
      guard (1...limits.headerNameBytes).contains(header.name.count),
        header.name.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
      else {
        return .failure(
          .invalid(
            "\(field())[\(index)].name",
            "must have 1 to \(limits.headerNameBytes) bytes of printable characters"))
      }
      bytes += header.name.count + header.value.count
    }
    guard bytes <= limits.headerBytes else {
      return .failure(
        .invalid(field(), "\(bytes) bytes of names and values, the limit is \(limits.headerBytes)"))
    }
    return .success(bytes)
  }

  /// CRC-32C over the value, the key, and each header's name and value, without their lengths.
  private static func checksum(of record: RecordView) -> UInt32 {
    var crc = CRC32C.checksum(record.value)
    crc = CRC32C.checksum(record.key, continuing: crc)
    for header in record.headerViews {
      crc = CRC32C.checksum(header.name, continuing: crc)
      crc = CRC32C.checksum(header.value, continuing: crc)
    }
    return crc
  }
}

extension AppendBatch {
  @inline(__always)
  func add(view record: RecordView) {
    if record.hasEmptyKey || record.hasNullValue { return addWithFlags(record) }
    add(RecordFields(record))
  }

  @inline(never)
  private func addWithFlags(_ record: RecordView) {
    var flags = LogAPI.Record()
    flags.hasEmptyKey = record.hasEmptyKey && record.key.isEmpty
    flags.hasNullValue = record.hasNullValue && record.value.isEmpty
    (Array(record.headers) + flags.serialized()).withUnsafeBytes { headersAndFlags in
      var fields = RecordFields(record)
      fields.headers = headersAndFlags
      add(fields)
    }
  }
}

extension RecordView {
  @inline(__always)
  var hasKey: Bool { !key.isEmpty || hasEmptyKey }
}

extension RecordFields {
  @inline(__always)
  fileprivate init(_ record: RecordView) {
    self.init(
      value: record.value, key: record.key, headers: record.headers, timestamp: record.timestamp,
      crc32c: record.crc32c)
  }
}
