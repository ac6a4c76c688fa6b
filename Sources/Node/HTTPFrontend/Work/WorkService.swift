import AccessGate
import GRPCWire
import HTTP1
import JSON
import LogAPI
import LogOperations
import NIOCore

/// POST /v1/groups/<name>/work and /v1/queues/<name>/work (docs/http-workers.md).
extension HTTPFrontend {
  func work(
    for source: WorkSource, _ name: String, _ service: LogService, _ reply: Reply, _ caller: Caller
  ) {
    reply.examineBody { [self] (parsed: Result<WorkBody, OperationError>) in
      switch parsed {
      case .success(let body): run(body, service.loop(on: reply.eventLoop), reply, caller)
      case .failure(let error): reply.fail(error)
      }
    } _: { bytes, _ throws(OperationError) in
      try WorkBody(bytes, for: source, name, service.core.limits)
    }
  }

  private func run(_ body: WorkBody, _ loop: ServiceLoop, _ reply: Reply, _ caller: Caller) {
    reply.warnings = body.warnings(on: loop.core)
    reply.exchange.isLive = true
    guard reply.exchange.isOpen else { return }
    let address: String = reply.exchange.client.address
    let limit: TimeAmount = .milliseconds(Int64(body.waitMs)) + Self.longestWait
    reply.exchange.limitWait(to: limit) {
      reply.exchange.onCancel?()
      reply.fail(
        OperationError(
          reason: .outcomeUnknown, as: .deadlineExceeded,
          "the cluster has not answered in time: repeat the request"))
    }
    let isLight: Bool = body.takesFewJobs && reply.request.body.readableBytes <= 4 << 10
    reply.run(on: isLight ? loop.executor : nil) { [gate] () throws(OperationError) -> [UInt8] in
      do throws(OperationError) {
        let (core, requester) = (loop.core, gate.requester(caller, at: address))
        let request: WorkRequest = try await body.completed(on: core)
        func notes() -> [String] {
          body.plainLogs.sorted().filter {
            LogName.isValid($0) && core.partitionCount(of: $0) ?? 0 > 1
              && gate.permits(caller.subject, action: "produce", on: $0)
          }.map {
            "outputs for \($0) go to its first partition: name a \"partitioner\", or write \($0)@0"
          }
        }
        guard body.source == .group else {
          return try await QueueWork(request, receipt: body.receipt)
            .run(on: core, by: requester, preferring: body.encoding, notes: notes)
        }
        var response: WorkResponse = try await WorkTurn.run(
          request, by: requester, on: loop, address: address)
        response.notes += notes()
        return response.json(core, preferring: body.encoding)
      } catch {
        guard error.report.kind != .aborted else {
          throw OperationError(
            reason: .outcomeUnknown, as: .unavailable, "the leader has changed: repeat the request")
        }
        // To the operation, a token that has expired looks like a missing right.
        throw gate.denial(to: caller) ?? error
      }
    } then: {
      reply.send(HTTPResponse(200, type: "application/json", $0))
    }
  }
}

extension WorkResponse {
  fileprivate func json(_ core: LogServiceCore, preferring encoding: RecordText.Encoding?)
    -> [UInt8]
  {
    var body = OutputBuffer(capacity: batch == nil ? 256 : 32 << 10)
    body.append("{\"receipt\":\"")
    receipt?.bytes.withUnsafeBytes { body.appendBase64($0) }
    body.append("\",\"records\":[")
    var (log, text): (String?, RecordText) = (nil, RecordText(preferring: nil, in: ""))
    batch?.forEachItem { item in
      if log != nil { body.append(",") }
      if item.log != log {
        let usual: RecordText.Encoding = core.holdsJSON(item.log) ? .json : .text
        (log, text) = (item.log, RecordText(preferring: encoding ?? usual, in: ""))
      }
      body.beginItem(id: item.id, log: item.log, attempt: item.attempt)
      body.append("\"slot\":")
      body.append(String(item.slot))
      body.append(",\"epoch\":")
      body.append(String(item.epoch))
      body.append(",")
      text.writeMembers(item.record, at: item.offset, to: &body)
      body.append("}")
    }
    body.append("]")
    return json(after: &body)
  }

  /// Adds the last members to the object in `body`.
  func json(after body: inout OutputBuffer) -> [UInt8] {
    let refusals: [String] = notAccepted.map {
      "{\"id\":\(JSONText.quoted($0.id)),\"reason\":\(JSONText.quoted($0.reason))}"
    }
    body.append(",\"notAccepted\":[\(refusals.joined(separator: ","))],")
    body.append("\"notes\":[\(notes.map { JSONText.quoted($0) }.joined(separator: ","))]}\n")
    return body.withUnsafeBytes { Array($0) }
  }
}

extension OutputBuffer {
  /// Opens the object of a record for a worker. Neither its id nor a log's name needs escapes.
  mutating func beginItem(id: String, log: String, attempt: UInt64) {
    append("{\"id\":\"")
    append(id)
    append("\",\"log\":\"")
    append(log)
    append("\",\"attempt\":")
    append(attempt == 1 ? "1," : "\(attempt),")
  }
}
