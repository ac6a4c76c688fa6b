import AccessGate
import HTTP1
import JSON
import LogAPI
import LogOperations
import Protobuf

/// The state of the cluster and of its logs as JSON, for the page /ui and for scripts.
extension HTTPFrontend {
  private static let cursorsPerLog = 20

  func cluster(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    if let refusal = gate.denial(of: .getStatus, to: caller) { throw refusal }
    let service: LogService = try slot.current.get()
    reply.json { [notice = plaintext?.notice] () async throws(OperationError) in
      let status: StatusResponse = try await service.core.clusterStatus(GetStatusRequest()).get()
      return JSONObject(status, service.core.servers(includeLearners: true), plaintext: notice).text
    }
  }

  func logs(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    var request = ListLogsRequest(prefix: reply.request.parameter("prefix") ?? "")
    request.after = reply.request.parameter("after") ?? ""
    let places: Range<Int> = try reply.request.places()
    let order: LogOrder? = try reply.request.logOrder()
    let joinsPartitions: Bool = try reply.request.isForWholeTopic()
    request.limit = UInt32(places.count)
    guard gate.permits(caller.subject, .listLogs, on: nil) else {
      throw .aclDenied(subject: caller.subject, action: "describe", object: "*")
    }
    let service: LogService = try slot.current.get()
    let permits = { @Sendable [gate] (log: String) in
      gate.permits(caller.subject, .describeLog, on: log)
    }
    let permitsAll: Bool = permits("*")
    reply.json { [request, eventLoop = reply.eventLoop] () async throws(OperationError) in
      var object = JSONObject()
      if let order {
        let ranking = try await service.logs(
          request.prefix, by: order, places: places, joinsPartitions: joinsPartitions,
          cursorsPerLog: Self.cursorsPerLog,
          for: caller.subject, on: eventLoop, permits: permitsAll ? nil : permits)
        object.set(
          "logs", ranking.items.map { JSONObject($0.info, $0.cursors, partitions: $0.partitions) })
        object.set("more", places.upperBound < ranking.total)
        object.set("total", ranking.total)
      } else {
        let page = try await service.logs(
          request, for: caller.subject, on: eventLoop, permits: permits)
        let cursors = await service.cursors(of: page.logs, limit: Self.cursorsPerLog)
        object.set("logs", zip(page.logs, cursors).map { JSONObject($0, $1, partitions: 1) })
        object.set("more", page.more)
      }
      return object.text
    }
  }
}

extension HTTPRequest {
  /// The part of a list that the parameters `skip` and `limit` select.
  func places() throws(OperationError) -> Range<Int> {
    let skip = Int(try number("skip", 0...1_000_000_000) ?? 0)
    let limit = Int(try number("limit", 1...1_000) ?? 100)
    return skip..<skip + limit
  }

  /// Nil for a request that pages by name, which does not look at the logs of other pages.
  fileprivate func logOrder() throws(OperationError) -> LogOrder? {
    let order = try choice(
      "sort", "name, records, bytes or written, after a - for descending order"
    ) { text in
      LogOrder.Key(rawValue: String(text.trimmingPrefix("-"))).map {
        LogOrder($0, isDescending: text.hasPrefix("-"))
      }
    }
    guard order != nil || parameter("skip") != nil || parameter("partitions") != nil else {
      return nil
    }
    guard parameter("after") == nil else {
      throw .badRequest("use after, or sort, skip and partitions, not both")
    }
    return order ?? LogOrder(.name, isDescending: false)
  }
}

/// The names are those of `distlog-client -o json`.
extension JSONObject {
  fileprivate init(_ status: StatusResponse, _ list: GetServersResponse, plaintext: String?) {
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
    if let bucket = status.bucket { set("bucket", JSONObject(bucket)) }
    if let plaintext { set("plaintext", plaintext) }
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

  private init(_ bucket: BucketInfo) {
    self.init()
    set("url", bucket.url)
    set("state", bucket.state)
    set("detail", bucket.detail)
    set("advice", bucket.advice)
    set("disputed", bucket.isDisputed)
    set("kept", bucket.kept.map(\.name))
    set("bytes", bucket.bytes)
    set("backlogBytes", bucket.backlogBytes)
    set("restorePointTime", time: bucket.restorePointUnixNano)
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
    set("logs", replica.logs)
    set("records", replica.records)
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

  fileprivate init(_ log: LogInfo, _ cursors: [CursorInfo], partitions: Int) {
    self.init()
    set("name", log.name)
    if partitions > 1 { set("partitionCount", partitions) }
    set("contentType", log.config?.contentType ?? "")
    set("startOffset", log.startOffset)
    set("endOffset", log.endOffset)
    set("records", log.records)
    if let transaction = log.openTransaction {
      var entry: JSONObject = JSONObject()
      entry.set("id", transaction.id)
      entry.set("started", time: transaction.startedUnixNano)
      entry.set("openMs", transaction.openMs)
      entry.set("timeoutMs", transaction.timeoutMs)
      set("stableOffset", log.stableOffset)
      set("openTransaction", entry)
    }
    if let config = log.config, config.compact == .on {
      set("compact", true)
      set("compactAfterMs", max(0, config.compactAfterMs))
      set("tombstoneRetentionMs", max(0, config.tombstoneRetentionMs))
    }
    if log.config?.index == .on { set("index", true) }
    if log.isQueue { set("queue", true) }
    set("bytes", log.bytes)
    set("closed", log.closed)
    set("lastTimestamp", time: log.lastTimestampUnixNano)
    set(
      "cursors",
      cursors.map { cursor in
        var entry = JSONObject()
        entry.set("name", cursor.name)
        if partitions == 1 { entry.set("nextOffset", cursor.nextOffset) }
        entry.set("lag", cursor.lag)
        entry.set("lost", cursor.lost)
        return entry
      })
  }
}
