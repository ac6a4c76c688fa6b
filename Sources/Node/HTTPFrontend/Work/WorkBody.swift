import GRPCWire
import JSON
import LogAPI
import LogOperations

/// The decoded body of a worker's request.
struct WorkBody: Sendable {
  private static let maxLogs: Int = 100
  private static let maxIDBytes: Int = 64
  private static let maxRetryAfterMs: UInt32 = 7 * 86_400_000

  /// What an output with headers says about a queue.
  private enum JobHint {
    case none
    /// Its last header stands for "id". That member has no effect in other logs.
    case id
    case needsQueue
  }

  let source: WorkSource
  private var request: WorkRequest
  /// As it was sent; empty in the first request. `request` has that of a group.
  private(set) var receipt: [UInt8] = []
  private var withHeaders: [(result: Int, output: Int, hint: JobHint)] = []
  /// The outputs whose value is a string without an encoding, each with that string as JSON.
  private var strings: [(result: Int, output: Int, quoted: [UInt8])] = []
  /// The logs that outputs name without a partitioner.
  private(set) var plainLogs: Set<String> = []
  /// That of the records in the response; nil for that of their log.
  private(set) var encoding: RecordText.Encoding?
  /// The names of members that have no effect.
  private var ignored: Set<String> = []
  /// Warnings about members that count with another value, or are probably meant otherwise.
  private var adjustments: Set<String> = []

  var waitMs: UInt32 { request.waitMs }
  /// The request, if it is for a few jobs, and need not be `completed`.
  var lightRequest: WorkRequest? {
    source == .queue && request.records <= 16 && strings.isEmpty && withHeaders.isEmpty
      ? request : nil
  }

  init(
    _ bytes: UnsafeRawBufferPointer, for source: WorkSource, _ name: String, _ limits: ServiceLimits
  )
    throws(OperationError)
  {
    self.source = source
    try RecordLines.refuseWideText(bytes)
    let body = JSONPart(bytes: bytes, name: "the body")
    var members: JSONMembers = try body.members(
      "worker", "instance", "logs", "max", "wait", "lease", "encoding", "receipt", "results",
      "extend", "leave")
    members.removeNulls()
    guard let worker = members["worker"] else {
      throw body.wrong("has no \"worker\": give each worker a name of its own")
    }
    request = WorkRequest(group: name, worker: try worker.string())
    if source == .queue {
      if let logs = members["logs"] {
        throw logs.wrong("is only for groups: a queue is its own log")
      }
      request.records = 1
    }
    for log in try members["logs"]?.elements(atMost: Self.maxLogs) ?? [] {
      request.logs.append(try log.string())
    }
    if let instance = members["instance"] {
      let text: [UInt8] = Array(try instance.string().utf8)
      guard (1...WorkRequest.maxInstanceBytes).contains(text.count) else {
        throw instance.wrong("must have 1 to \(WorkRequest.maxInstanceBytes) bytes")
      }
      request.instance = text
    }
    try readWishes(members, isLarge: bytes.count > WorkRequest.large.bytes)
    request.leaseMs = try members["lease"]?.milliseconds(WorkRequest.leasesMs)
    if let given = members["receipt"] { try readReceipt(given) }
    var outputs: Int = 0
    for result in try members["results"]?.elements(atMost: WorkRequest.maxRecords) ?? [] {
      let parsed: WorkResult = try self.result(result, limits)
      request.results.append(parsed)
      outputs += parsed.outputs.count
      guard outputs <= WorkRequest.maxOutputs else {
        throw body.wrong(
          "has more than \(WorkRequest.maxOutputs) outputs: send fewer results, and lower \"max\"")
      }
    }
    try readPurpose(members)
  }

  func warnings(on core: LogServiceCore) -> [String] {
    let ignoresID: Bool = withHeaders.contains {
      $0.hint == .id && !core.isQueue(request.results[$0.result].outputs[$0.output].log)
    }
    return adjustments.sorted()
      + RecordLines.warnings(about: ignored.union(ignoresID ? ["id"] : []))
  }

  /// The request, in which strings for a JSON log have their quotes, and outputs for queues are checked.
  func completed(on core: LogServiceCore) async throws(OperationError) -> WorkRequest {
    guard !strings.isEmpty || !withHeaders.isEmpty else { return request }
    var request: WorkRequest = request
    let places: [(Int, Int)] =
      strings.map { ($0.result, $0.output) } + withHeaders.map { ($0.result, $0.output) }
    let logs = Set(places.map { request.results[$0].outputs[$1].log })
    try await core.catchUp(unlessItKnows: logs)
    let jsonLogs: Set<String> = logs.filter(core.holdsJSON)
    for (result, output, quoted) in strings
    where jsonLogs.contains(request.results[result].outputs[output].log) {
      request.results[result].outputs[output].record.value = quoted
    }
    let queues: Set<String> = logs.filter(core.isQueue)
    for (result, place, hint) in withHeaders {
      var output: WorkResult.Output = request.results[result].outputs[place]
      if queues.contains(output.log) {
        do { try RecordLines.checkJob(output.record.headers) } catch {
          try fail(&request.results[result], by: error)
        }
      } else if hint == .id {
        output.record.headers.removeLast()
      }
      if hint == .needsQueue { output.log += LogName.queueSuffix }
      request.results[result].outputs[place] = output
    }
    return request
  }

  private mutating func readReceipt(_ part: JSONPart) throws(OperationError) {
    guard case let text = try part.string(), !text.isEmpty else { return }
    receipt = text.utf8.count <= 2 * WorkReceipt.maxBytes ? Base64.decode(text) ?? [] : []
    if source == .group { request.receipt = WorkReceipt(receipt) }
    guard source == .group ? request.receipt != nil : !receipt.isEmpty else {
      throw part.wrong(WorkRequest.damagedReceipt)
    }
  }

  /// Reads how the worker wants its next batch.
  private mutating func readWishes(_ members: JSONMembers, isLarge: Bool)
    throws(OperationError)
  {
    if let most = members["max"] {
      guard let count = most.decimal.flatMap(Int.init(exactly:)),
        (1...WorkRequest.maxRecords).contains(count)
      else {
        throw most.wrong("must be a whole number from 1 to \(WorkRequest.maxRecords)")
      }
      request.records = count
    }
    if let name = members["encoding"] {
      encoding = RecordText.Encoding(rawValue: try name.string())
      guard encoding != nil else { throw name.wrong("must be json, text or base64") }
    }
    request.waitMs = try members["wait"]?.milliseconds(0...WorkRequest.maxWaitMs) ?? request.waitMs
    guard isLarge, request.waitMs > WorkRequest.large.waitMs else { return }
    request.waitMs = WorkRequest.large.waitMs
    if members["wait"] != nil {
      adjustments.insert("the member wait counts as 1 in a request of over 64 KiB")
    }
  }

  private mutating func readPurpose(_ members: JSONMembers) throws(OperationError) {
    if try members["leave"]?.bool() == true { request.purpose = .leave }
    if try members["extend"]?.bool() == true {
      guard request.purpose == .next, request.results.isEmpty else {
        throw .badRequest(
          "\"extend\" only prolongs the lease: send it without results and \"leave\"")
      }
      request.purpose = .extend
    }
    guard request.purpose != .next else { return }
    var unused: [String] = ["max", "wait", "encoding"]
    if request.purpose == .leave {
      unused += request.receipt == nil ? ["lease", "logs"] : ["lease"]
    }
    ignored.formUnion(unused.filter { members[$0] != nil })
  }

  private mutating func result(_ part: JSONPart, _ limits: ServiceLimits) throws(OperationError)
    -> WorkResult
  {
    var (id, outputs, error, retryAfter, reject):
      (JSONPart?, JSONPart?, JSONPart?, JSONPart?, JSONPart?)
    (id, outputs, error, retryAfter, reject) = (nil, nil, nil, nil, nil)
    try part.forEachMember(among: ["id", "outputs", "error", "retryAfter", "reject"]) {
      place, value in
      switch place {
      case 0: id = value
      case 1: outputs = value.unlessNull
      case 2: error = value.unlessNull
      case 3: retryAfter = value.unlessNull
      default: reject = value.unlessNull
      }
    }
    guard let id, id.bytes.count <= Self.maxIDBytes else {
      throw part.wrong("needs the \"id\" of its record")
    }
    var result = WorkResult(id: try id.string())
    if let reject {
      guard retryAfter == nil, error == nil else {
        throw part.wrong("can have neither \"error\" nor \"retryAfter\" beside \"reject\"")
      }
      result.failure = .rejected(try reject.cause())
    } else if let retryAfter {
      guard let seconds = retryAfter.decimal else {
        throw retryAfter.wrong("must be a number of seconds")
      }
      let delay = UInt32(min(max(0, seconds * 1_000), Double(Self.maxRetryAfterMs)))
      if seconds < 0 || seconds * 1_000 > Double(Self.maxRetryAfterMs) {
        adjustments.insert("the member retryAfter counts as at least 0, and at most 7 days")
      }
      result.failure = .retryAfter(milliseconds: delay, try error?.cause() ?? "")
    } else if let error {
      result.failure = .error(try error.cause())
    }
    // One more than the limit makes the record fail.
    for output in try outputs?.elements(limit: limits.batchRecords) ?? [] {
      guard result.failure == nil else {
        throw part.wrong("is a failure, which can have no outputs")
      }
      do { try add(output, to: &result, limits) } catch {
        throw .badRequest("\(part.name): \(error.message)")
      }
      if result.failure != nil { break }
    }
    return result
  }

  private mutating func add(
    _ output: JSONPart, to result: inout WorkResult, _ limits: ServiceLimits
  ) throws(OperationError) {
    var members: JSONMembers = try output.members(
      "log", "value", "key", "headers", "partitioner", "time", "encoding", "hasEmptyKey",
      "hasNullValue", "id", "delay", "at", "attempt", "offset", "slot", "epoch", "jobId")
    let needsLog: () -> OperationError = {
      output.wrong("needs a \"log\", whose name has \(LogName.rule)")
    }
    guard let named = members.remove("log"), named.isString else { throw needsLog() }
    guard let log = try? named.string(), TopicPartition(log) != nil else {
      return try fail(&result, by: needsLog())
    }
    var partitioner: KeyPartitioner = .unspecified
    if let name = members["partitioner"]?.unlessNull {
      guard let known = KeyPartitioner(name: try name.string()) else {
        throw name.wrong("must be murmur2 or crc32")
      }
      guard LogName.isValid(log) else {
        throw name.wrong("needs a whole topic as \"log\", not a partition")
      }
      partitioner = known
    } else {
      plainLogs.insert(log)
    }
    // A worker may pass on a record as it got it, with the id for its result.
    if members["attempt"] != nil, members.remove("id") != nil { ignored.insert("id") }
    let needsQueue: Bool = (members["delay"]?.unlessNull ?? members["at"]?.unlessNull) != nil
    var record: Record
    let ofJob: [Header]
    do {
      ofJob = try RecordLines.takeJobHeaders(from: &members) { adjustments.insert($0) }
      record = try RecordLines.record(
        members, of: output, maxHeaders: limits.headers, ignored: &ignored)
    } catch {
      return try fail(&result, by: error)
    }
    record.headers += ofJob
    if !record.headers.isEmpty {
      let hint: JobHint = needsQueue ? .needsQueue : ofJob.isEmpty ? .none : .id
      withHeaders.append((request.results.count, result.outputs.count, hint))
    }
    if let value = members["value"], value.isString, members["encoding"]?.unlessNull == nil,
      !record.hasNullValue
    {
      strings.append((request.results.count, result.outputs.count, Array(value.bytes)))
    }
    result.outputs.append(WorkResult.Output(log: log, partitioner: partitioner, record))
  }

  /// A value, a time or a log's name comes from one record's data, so only that record fails. Without a receipt there is none.
  private func fail(_ result: inout WorkResult, by error: OperationError) throws(OperationError) {
    guard !receipt.isEmpty else { throw error }
    result.failure = .invalidOutput(error.message)
  }
}

extension JSONPart {
  /// The text of a failure. If it is no valid Unicode, it keeps its escapes.
  fileprivate func cause() throws(OperationError) -> String {
    guard isString else { throw wrong("must be a string") }
    return (try? string()) ?? String(decoding: bytes.dropFirst().dropLast(), as: UTF8.self)
  }

  /// Reads a number of seconds.
  fileprivate func milliseconds(_ valid: ClosedRange<UInt32>) throws(OperationError) -> UInt32 {
    let (least, most): (Double, Double) = (
      Double(valid.lowerBound) / 1_000, Double(valid.upperBound) / 1_000
    )
    guard let seconds = decimal, (least...most).contains(seconds) else {
      throw wrong(
        "must be a number of seconds from \(least == 0 ? "0" : "\(least)") to \(Int(most))")
    }
    return UInt32((seconds * 1_000).rounded())
  }

  fileprivate func elements(atMost limit: Int) throws(OperationError) -> [JSONPart] {
    let found: [JSONPart] = try elements(limit: limit)
    guard found.count <= limit else { throw wrong("has more than \(limit) elements") }
    return found
  }
}
