import GRPCWire
import GroupOperations
import JSON
import Jobs
import LogAPI
import LogOperations
import Protobuf

/// The request of a queue's worker over HTTP, which has the body and the response of a group's.
struct QueueWork {
  private var request = WorkQueueRequest()
  /// Starts with the results that are not sent on.
  private var response = WorkResponse()

  /// - Parameter receipt: of a queue.
  init(_ work: WorkRequest, receipt: [UInt8]) {
    (request.queue, request.worker) = (work.group, work.worker)
    (request.instance, request.receipt) = (work.instance, receipt)
    (request.max, request.waitMs) = (UInt32(work.records), work.waitMs)
    request.leaseMs = work.leaseMs ?? 0
    (request.extend, request.leave) = (work.purpose == .extend, work.purpose == .leave)
    var offsets: Set<UInt64> = []
    for result in work.results {
      guard let offset = UInt64(result.id), String(offset) == result.id else {
        response.notAccepted.append(
          (result.id, "no job has this id: send the \"id\" of the record"))
        continue
      }
      guard offsets.insert(offset).inserted else {
        response.notAccepted.append((result.id, "the request has an earlier result with this id"))
        continue
      }
      request.results.append(JobResult(result, at: offset))
      guard let failure = result.failure, case .invalidOutput = failure else { continue }
      response.notes.append("the job at offset \(offset) has failed, by an \(failure.text)")
    }
  }

  var serialized: [UInt8] { request.serialized() }

  /// The body for the leader's response.
  func body(
    for encoded: [UInt8], on core: LogServiceCore, preferring encoding: RecordText.Encoding?
  ) throws(OperationError) -> [UInt8] {
    let text = RecordText(
      preferring: encoding ?? (core.holdsJSON(request.queue) ? .json : .text), in: "")
    var body = OutputBuffer(capacity: 256 + 2 * encoded.count)
    body.append("{\"records\":[")
    let rest: WorkQueueResponse? = encoded.withUnsafeBytes { try? write($0, as: text, to: &body) }
    guard let rest else {
      throw OperationError(
        reason: .outcomeUnknown, as: .unavailable, "the leader's response is malformed")
    }
    body.append("],\"receipt\":\"")
    rest.receipt.withUnsafeBytes { body.appendBase64($0) }
    body.append(request.extend ? "\",\"leaseEnded\":\(rest.leaseEnded)" : "\"")
    var response: WorkResponse = response
    response.notAccepted += rest.notAccepted.map {
      (String($0), "the result is stored already, or the job is no longer this worker's")
    }
    response.notes += rest.notes
    return response.json(after: &body)
  }

  /// Writes the jobs of a response without decoding their records, and returns its other fields.
  /// Tests/Process/queues/queue_writes.py fails if the JSON lacks a field of the proto.
  private func write(
    _ response: UnsafeRawBufferPointer, as text: RecordText, to body: inout OutputBuffer
  ) throws(ProtobufError) -> WorkQueueResponse {
    var (reader, isFirst) = (WireReader(response), true)
    var others = WireWriter(capacity: 64)
    while let tag = try reader.next() {
      switch tag {
      case .length(2):
        if !exchange(&isFirst, with: false) { body.append(",") }
        try write(job: reader.content(), as: text, to: &body)
      case .length(1): others.bytes(1, try reader.content())
      case .length(3): others.bytes(3, try reader.content())
      case .length(4): others.bytes(4, try reader.content())
      case .varint(5): others.varint(5, try reader.varint())
      default: try reader.skip(tag)
      }
    }
    return try WorkQueueResponse(serialized: others.bytes())
  }

  private func write(job: UnsafeRawBufferPointer, as text: RecordText, to body: inout OutputBuffer)
    throws(ProtobufError)
  {
    var (reader, attempt) = (WireReader(job), UInt64(1))
    var content = UnsafeRawBufferPointer(start: nil, count: 0)
    while let tag = try reader.next() {
      switch tag {
      case .length(1): content = try reader.content()
      case .varint(2): attempt = try reader.varint()
      default: try reader.skip(tag)
      }
    }
    let (record, offset): (RecordView, UInt64) = try RecordView.withOffset(stored: content)
    body.beginItem(id: String(offset), log: request.queue, attempt: attempt)
    if record.headerCount > 0, let id = JobHeaders(content).id {
      body.append("\"jobId\":\(JSONText.quoted(String(decoding: id, as: UTF8.self))),")
    }
    text.writeMembers(record, at: offset, to: &body)
    body.append("}")
  }
}

extension JobResult {
  fileprivate init(_ result: WorkResult, at offset: UInt64) {
    self.init()
    self.offset = offset
    switch result.failure {
    case .retryAfter(let milliseconds, _)?: retryAfterMs = max(1, milliseconds)
    case .rejected?: neverRetry = true
    case .error?, .invalidOutput?: break
    case nil:
      outputs = result.outputs.map { given in
        var output = JobOutput()
        (output.log, output.partitioner, output.record) = (
          given.log, given.partitioner, given.record
        )
        return output
      }
    }
    error = result.failure?.text ?? ""
  }
}
