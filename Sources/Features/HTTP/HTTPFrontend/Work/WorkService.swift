import AccessGate
import GRPCWire
import GroupOperations
import HTTP1
import JSON
import LogAPI
import LogOperations
import NIOCore
import QueueOperations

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
    reply.exchange.isLive = true
    guard reply.exchange.isOpen else { return }
    let limit: TimeAmount = .milliseconds(Int64(body.waitMs)) + Self.longestWait
    reply.exchange.limitWait(to: limit) {
      reply.exchange.onCancel?()
      reply.fail(
        OperationError(
          reason: .outcomeUnknown, as: .deadlineExceeded,
          "the cluster has not answered in time: repeat the request"))
    }
    let requester: Requester = gate.requester(caller, at: reply.exchange.client.address)
    guard let request = body.lightRequest,
      reply.request.body.readableBytes <= WorkCall.maxLightBytes
    else {
      return runInTask(body, loop, reply, caller, requester)
    }
    let work = QueueWork(request, receipt: body.receipt)
    let call = WorkCall(work.serialized, by: requester, on: loop) { [self] outcome in
      reply.exchange.runFairly(for: reply.subject) { [self] in
        do throws(OperationError) {
          let json: [UInt8] = try work.body(
            for: outcome.get(), on: loop.core, preferring: body.encoding)
          reply.send(HTTPResponse(200, type: "application/json", json))
        } catch {
          reply.fail(explained(error, to: caller))
        }
      }
    }
    reply.exchange.onCancel = { call.cancel() }
  }

  private func runInTask(
    _ body: WorkBody, _ loop: ServiceLoop, _ reply: Reply, _ caller: Caller, _ requester: Requester
  ) {
    let address: String = reply.exchange.client.address
    reply.run { [self] () throws(OperationError) -> [UInt8] in
      do throws(OperationError) {
        let core: LogServiceCore = loop.core
        let request: WorkRequest = try await body.completed(on: core)
        guard body.source == .group else {
          let work = QueueWork(request, receipt: body.receipt)
          return try work.body(
            for: await core.queues.work(work.serialized, by: requester), on: core,
            preferring: body.encoding)
        }
        let response: WorkResponse = try await WorkTurn.run(
          request, by: requester, on: loop, address: address)
        return response.json(core, preferring: body.encoding)
      } catch {
        throw explained(error, to: caller)
      }
    } then: {
      reply.send(HTTPResponse(200, type: "application/json", $0))
    }
  }

  private func explained(_ error: OperationError, to caller: Caller) -> OperationError {
    guard error.report.kind != .aborted else {
      return OperationError(
        reason: .outcomeUnknown, as: .unavailable, "the leader has changed: repeat the request")
    }
    // To the operation, a token that has expired looks like a missing right.
    return gate.denial(to: caller) ?? error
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
