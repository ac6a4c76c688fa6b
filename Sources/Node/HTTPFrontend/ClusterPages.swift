import AccessGate
import HTTP1
import JSON
import LogAPI
import LogOperations
import Protobuf

/// The state of the cluster and of its logs as JSON, for the page /ui and for scripts.
extension HTTPFrontend {
  private static let cursorsPerLog = 20

  func cluster(_ reply: Reply, _ caller: Caller) {
    if let refusal = gate.denial(of: .getStatus, to: caller) { return reply.fail(refusal) }
    guard let service = service(reply) else { return }
    reply.later({ await service.cluster().map { JSONObject($0, $1).text } }, then: reply.json)
  }

  func logs(_ reply: Reply, _ caller: Caller) {
    var request = ListLogsRequest(prefix: reply.request.parameter("prefix") ?? "")
    request.after = reply.request.parameter("after") ?? ""
    do throws(OperationError) {
      request.limit = UInt32(try reply.request.number("limit", 1...1_000) ?? 100)
      guard gate.permits(caller.subject, .listLogs, on: nil) else {
        throw .aclDenied(subject: caller.subject, action: "describe", object: "*")
      }
    } catch {
      return reply.fail(error)
    }
    guard let service = service(reply) else { return }
    reply.later { [gate, request, eventLoop = reply.eventLoop] in
      await service.logs(request, cursors: Self.cursorsPerLog, for: caller.subject, on: eventLoop) {
        gate.permits(caller.subject, .describeLog, on: $0)
      }.map { page, cursors in
        var object = JSONObject()
        object.set("logs", zip(page.logs, cursors).map(JSONObject.init))
        object.set("more", page.more)
        return object.text
      }
    } then: {
      reply.json($0)
    }
  }
}

/// The names are those of `distlog-client -o json`.
extension JSONObject {
  fileprivate init(_ status: StatusResponse, _ list: GetServersResponse) {
    self.init()
    set("serverId", status.serverID)
    set("clusterId", status.clusterID)
    set("version", status.version)
    set("featureLevel", status.featureLevel)
    set("state", status.raftState)
    set("leaderId", status.leaderID)
    set("term", status.term)
    set("lastIndex", status.lastIndex)
    set("commitIndex", status.commitIndex)
    set("appliedIndex", status.appliedIndex)
    set("started", time: status.startedUnixNano)
    set("servers", list.servers.map { JSONObject($0, in: status) })
    set(
      "alarms",
      status.alarms.map { alarm in
        var entry = JSONObject()
        entry.set("serverId", alarm.serverID)
        entry.set("kind", alarm.kind)
        entry.set("message", alarm.message)
        entry.set("since", time: alarm.sinceUnixNano)
        return entry
      })
  }

  private init(_ server: Server, in status: StatusResponse) {
    self.init()
    set("id", server.id)
    set("rpcAddr", server.rpcAddr)
    set(
      "role",
      server.id == status.leaderID ? "leader" : server.role == .learner ? "learner" : "voter")
    let replica = status.replicas.first { $0.serverID == server.id }
    set("answers", replica != nil)
    if let progress = status.peers.first(where: { $0.serverID == server.id }) {
      set("matchIndex", progress.matchIndex)
      set("lastContactMs", progress.lastContactMs)
      set("replication", progress.state)
    }
    guard let replica else { return }
    set("version", replica.version)
    set("term", replica.term)
    set("appliedIndex", replica.appliedIndex)
    set("startOffset", replica.startOffset)
    set("endOffset", replica.endOffset)
    set("lagRecords", replica.lagRecords)
    set("lagMs", replica.lagMs)
    set("diskFreeBytes", replica.diskFreeBytes)
    set("diskUsedBytes", replica.diskUsedBytes)
    set("featureLevel", replica.featureLevel)
    set(
      "certificateNotAfter",
      time: min(replica.certificateNotAfter, .max / 1_000_000_000) * 1_000_000_000)
    var durations = JSONObject()
    for (limit, count) in replica.writeDurations.pairs { durations.set(limit, count) }
    set("writeDurations", durations)
  }

  fileprivate init(_ log: LogInfo, _ cursors: [CursorInfo]) {
    self.init()
    set("name", log.name)
    set("contentType", log.config?.contentType ?? "")
    set("startOffset", log.startOffset)
    set("endOffset", log.endOffset)
    set("bytes", log.bytes)
    set("closed", log.closed)
    set("lastTimestamp", time: log.lastTimestampUnixNano)
    set(
      "cursors",
      cursors.map { cursor in
        var entry = JSONObject()
        entry.set("name", cursor.name)
        entry.set("nextOffset", cursor.nextOffset)
        entry.set("lag", cursor.lag)
        entry.set("lost", cursor.lost)
        return entry
      })
  }
}
