import ClusterProtocol
import Jobs
import Terms
import GRPCWire
import GroupOperations
import JSON
import LogAPI
import LogOperations

/// The decoded body of a worker's request.
struct WorkBody: Sendable {
  private static let maxLogs: Int = 100
  private static let maxIDBytes: Int = 64
  private static let maxRetryAfterMs: UInt32 = 7 * 86_400_000
  /// Over 31 years. As a time since 1970 it is in 2001.
  private static let timeLikeSeconds: Double = 1e9
  private static let deliveryNames: [String] = ["offset", "slot", "epoch", "jobId"]

  let source: WorkSource
  private var request: WorkRequest
  /// As it was sent; empty in the first request. `request` has that of a group.
  private(set) var receipt: [UInt8] = []
  private var withHeaders: [(result: Int, output: Int, needsQueue: Bool)] = []
  /// The outputs whose value is a string. One without an encoding has that string as JSON.
  private var strings: [(result: Int, output: Int, quoted: [UInt8]?)] = []
  /// That of the records in the response; nil for that of their log.
  private(set) var encoding: RecordText.Encoding?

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
    let body = JSONPart(bytes: bytes, name: "the body")
    var members: JSONMembers = try body.members(
      "worker", "instance", "logs", "max", "wait", "lease", "encoding", "receipt", "results",
      "extend", "leave", "onLost", "tagFilter")
    members.removeNulls()
    guard let worker = members["worker"] else {
      throw body.wrong("has no \"worker\": give each worker a name of its own")
    }
    request = WorkRequest(group: name, worker: try worker.string())
    if source == .queue {
      if let logs = members["logs"] {
        throw logs.wrong("is only for groups: a queue is its own log")
      }
      if let tags = members["tagFilter"] {
        throw tags.wrong("is only for groups: a queue's worker takes each job")
      }
      request.records = 1
    }
    for log in try members["logs"]?.elements(atMost: Self.maxLogs) ?? [] {
      request.logs.append(try log.string())
    }
    for tag in try members["tagFilter"]?.elements(atMost: TermSet.maxCount) ?? [] {
      request.tags.append(try tag.string())
    }
    if let choice = members["onLost"] {
      guard source == .group else {
        throw choice.wrong("is only for groups: a queue loses no jobs")
      }
      guard case let word = try choice.string(), word == "fail" || word == "skip" else {
        throw choice.wrong("must be \"fail\" or \"skip\"")
      }
      request.skipsLost = word == "skip"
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

  /// The request, in which strings for a JSON log have their quotes, and outputs for JSON logs and queues are checked.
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
      let given: WorkResult.Output = request.results[result].outputs[output]
      if let quoted {
        request.results[result].outputs[output].record.value = quoted
      } else if !given.record.value.isEmpty, !given.record.value.withUnsafeBytes(JSONSyntax.isValid)
      {
        try fail(
          &request.results[result],
          by: .badRequest("the log \"\(given.log)\" is for JSON, and the value is none"))
      }
    }
    let queues: Set<String> = logs.filter(core.isQueue)
    for (result, place, needsQueue) in withHeaders {
      var output: WorkResult.Output = request.results[result].outputs[place]
      if queues.contains(output.log) {
        do { try RecordLines.checkJob(output.record.headers) } catch {
          try fail(&request.results[result], by: error)
        }
      }
      // Under two names, the outputs for an indexed log would lose their order.
      let isEvent: Bool =
        (try? core.log(named: output.log)).map { $0.isIndexed && !$0.settings.compacts } == true
        && !output.record.headers.contains {
          [JobHeaders.delayName, JobHeaders.atName].contains($0.name)
        }
      if needsQueue, !isEvent { output.log += LogName.queueSuffix }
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
    if isLarge { request.waitMs = min(request.waitMs, WorkRequest.large.waitMs) }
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
      guard seconds < Self.timeLikeSeconds else {
        try fail(&result, by: retryAfter.wrong("looks like a time: it counts seconds from now"))
        return result
      }
      // A time that has passed is due at once. After the longest delay, the worker can put the record off again.
      let delay = UInt32(min(max(0, seconds * 1_000), Double(Self.maxRetryAfterMs)))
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
      "hasNullValue", "id", "delay", "at", "attempt", "offset", "slot", "epoch", "jobId", "tags")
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
    }
    // A worker may pass on a record as it got it, with the id for its result.
    if members["attempt"] != nil || RecordLines.isCopy(members) {
      _ = members.remove("id")
    } else if let place = members.all.first(where: { Self.deliveryNames.contains($0.name) }) {
      throw place.value.wrong("describes a delivered record: remove it; a job's id is \"id\"")
    }
    var record: Record
    let ofJob: [Header]
    do {
      ofJob = try RecordLines.takeJobHeaders(from: &members)
      record = try RecordLines.record(members, of: output, maxHeaders: limits.headers)
    } catch {
      return try fail(&result, by: error)
    }
    record.headers += ofJob
    if !record.headers.isEmpty {
      withHeaders.append((request.results.count, result.outputs.count, !ofJob.isEmpty))
    }
    if let value = members["value"], value.isString, !record.hasNullValue {
      let isBare: Bool = members["encoding"]?.unlessNull == nil
      strings.append(
        (request.results.count, result.outputs.count, isBare ? Array(value.bytes) : nil))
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
