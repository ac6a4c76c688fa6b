import GRPCWire
import JSON
import LogAPI
import LogOperations

/// The decoded body of a worker's request.
struct WorkBody: Sendable {
  private static let maxLogs: Int = 100
  /// Decoded outputs take several times the memory that was counted for the body.
  private static let maxOutputs: Int = 50_000
  /// A request holds its memory while it waits, so one of more bytes waits no longer than this.
  private static let large: (bytes: Int, waitMs: UInt32) = (64 << 10, 1_000)
  private static let maxIDBytes: Int = 64
  private static let maxRetryAfterMs: UInt32 = 7 * 86_400_000

  private var request: WorkRequest
  /// The outputs whose value is a string without an encoding, each with that string as JSON.
  private var strings: [(result: Int, output: Int, quoted: [UInt8])] = []
  /// The logs that outputs name without a partitioner.
  private(set) var plainLogs: Set<String> = []
  /// The names of members that have no effect.
  private(set) var ignored: Set<String> = []

  var waitMs: UInt32 { request.waitMs }

  init(_ bytes: UnsafeRawBufferPointer, group: String, _ limits: ServiceLimits)
    throws(OperationError)
  {
    try RecordLines.refuseWideText(bytes)
    let body = JSONPart(bytes: bytes, name: "the body")
    let members: [String: JSONPart] = try body.members(
      "worker", "logs", "max", "wait", "lease", "receipt", "results", "extend", "leave"
    ).compactMapValues(\.unlessNull)
    guard let worker = members["worker"] else {
      throw body.wrong("has no \"worker\": give each worker a name of its own")
    }
    request = WorkRequest(group: group, worker: try worker.string())
    for log in try members["logs"]?.elements(atMost: Self.maxLogs) ?? [] {
      request.logs.append(try log.string())
    }
    if let most = members["max"] {
      guard let count = most.decimal.flatMap(Int.init(exactly:)),
        (1...WorkRequest.maxRecords).contains(count)
      else {
        throw most.wrong("must be a whole number from 1 to \(WorkRequest.maxRecords)")
      }
      request.records = count
    }
    request.waitMs = try members["wait"]?.milliseconds(0...WorkRequest.maxWaitMs) ?? request.waitMs
    if bytes.count > Self.large.bytes { request.waitMs = min(request.waitMs, Self.large.waitMs) }
    request.leaseMs = try members["lease"]?.milliseconds(WorkRequest.leasesMs)
    request.receipt = try members["receipt"]?.receipt()
    var outputs: Int = 0
    for result in try members["results"]?.elements(atMost: WorkRequest.maxRecords) ?? [] {
      let parsed: WorkResult = try self.result(result, limits)
      request.results.append(parsed)
      outputs += parsed.outputs.count
      guard outputs <= Self.maxOutputs else {
        throw body.wrong(
          "has more than \(Self.maxOutputs) outputs: send fewer results, and lower \"max\"")
      }
    }
    if try members["leave"]?.bool() == true { request.purpose = .leave }
    guard try members["extend"]?.bool() == true else { return }
    guard request.purpose == .next, request.results.isEmpty else {
      throw .badRequest("\"extend\" only prolongs the lease: send it without results and \"leave\"")
    }
    request.purpose = .extend
  }

  /// The request, in which strings for a JSON log have their quotes.
  func completed(on core: LogServiceCore) async throws(OperationError) -> WorkRequest {
    guard !strings.isEmpty else { return request }
    var request: WorkRequest = request
    let logs = Set(strings.map { request.results[$0.result].outputs[$0.output].log })
    try await core.catchUp(unlessItKnows: logs)
    let jsonLogs: Set<String> = logs.filter(core.holdsJSON)
    for (result, output, quoted) in strings
    where jsonLogs.contains(request.results[result].outputs[output].log) {
      request.results[result].outputs[output].record.value = quoted
    }
    return request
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
    var members: [String: JSONPart] = try output.members(
      "log", "value", "key", "headers", "partitioner", "time", "encoding", "hasEmptyKey",
      "hasNullValue", "id", "attempt", "offset")
    guard let log = try members.removeValue(forKey: "log")?.string(), TopicPartition(log) != nil
    else {
      throw output.wrong("needs a \"log\", whose name has \(LogName.rule)")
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
    let record: Record
    do {
      record = try RecordLines.record(
        members, of: output, maxHeaders: limits.headers, ignored: &ignored)
    } catch {
      // A value or a time comes from one record's data, so only that record fails. Without a receipt there is none.
      guard request.receipt != nil else { throw error }
      result.failure = .invalidOutput(error.message)
      return
    }
    if let value = members["value"], value.isString, members["encoding"]?.unlessNull == nil,
      !record.hasNullValue
    {
      strings.append((request.results.count, result.outputs.count, Array(value.bytes)))
    }
    result.outputs.append(WorkResult.Output(log: log, partitioner: partitioner, record))
  }
}

extension JSONPart {
  fileprivate var decimal: Double? {
    bytes.count > 32 ? nil : Double(String(decoding: bytes, as: UTF8.self))
  }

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

  fileprivate func receipt() throws(OperationError) -> WorkReceipt? {
    guard case let text = try string(), !text.isEmpty else { return nil }
    guard text.utf8.count <= 2 * WorkReceipt.maxBytes,
      let receipt = Base64.decode(text).flatMap(WorkReceipt.init)
    else {
      throw wrong("is damaged: send it as the last response had it, or begin without one")
    }
    return receipt
  }
}
