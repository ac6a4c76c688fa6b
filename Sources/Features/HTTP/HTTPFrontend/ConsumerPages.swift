import AccessGate
import GroupOperations
import HTTP1
import JSON
import LogAPI
import LogOperations
import LogState

/// Groups and cursors as JSON, for the page /ui and for scripts.
extension HTTPFrontend {
  func consumers(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let (prefix, viewer) = (reply.request.parameter("prefix") ?? "", gate.viewer(caller))
    let topic: String? = reply.request.parameter("topic")
    if let topic, !LogName.isLog(topic) || topic.contains("@") {
      throw .badRequest("topic must be the name of a log, without a partition")
    }
    let places: Range<Int> = try reply.request.places()
    let joinsPartitions: Bool = try reply.request.isForWholeTopic()
    let service: LogService = try slot.current.get()
    reply.json { [eventLoop = reply.eventLoop] () async throws(OperationError) in
      let (page, seesGroups) = try await service.consumers(
        prefix, of: topic, places: places, joinsPartitions: joinsPartitions, for: viewer,
        on: eventLoop)
      var object = JSONObject()
      object.set("consumers", page.items.map(JSONObject.init(consumer:)))
      object.set("more", places.upperBound < page.total)
      object.set("total", page.total)
      object.set("groupsHidden", !seesGroups)
      return object.text
    }
  }

  func group(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    var request = DescribeGroupRequest()
    request.group = reply.request.parameter("name") ?? ""
    guard KafkaGroupName.isValid(request.group) else {
      throw .badRequest("name must be that of a group, which has \(ShortName.rule)")
    }
    let service: LogService = try slot.current.get()
    reply.json { [request, viewer = gate.viewer(caller)] () async throws(OperationError) in
      let group: GroupInfo = try await service.core.dispatcher.run(
        .describeGroup, request, by: viewer
      ).decoded()
      let (partitions, total) = try await service.core.groups.unread(of: group.name, by: viewer)
      var object = JSONObject(details: group, unread: total)
      object.set("unreadByPartition", partitions.map(JSONObject.init(unread:)))
      return object.text
    }
  }

  func letters(_ reply: Reply, _ caller: Caller) throws(OperationError) {
    let group: String = reply.request.parameter("group") ?? ""
    guard let log = reply.request.parameter("log"), LogName.isLog(log) else {
      throw .badRequest("log must be the name of a dead-letter log")
    }
    let first: UInt64 = try reply.request.number("from", 0...UInt64.max) ?? 0
    let end: UInt64 = try reply.request.number("to", first...UInt64.max) ?? .max
    let service: LogService = try slot.current.get()
    reply.json { [viewer = gate.viewer(caller)] () async throws(OperationError) -> String in
      let (waiting, redriving) = try await service.core.groups.letters(
        of: group, among: first..<end, in: LogName.canonical(log), by: viewer)
      var object: JSONObject = .init()
      object.set("waiting", waiting.map(JSONObject.init(offsets:)))
      object.set("redriving", redriving.map(JSONObject.init(offsets:)))
      return object.text
    }
  }
}

extension JSONObject {
  fileprivate init(consumer: ConsumerSummary) {
    self.init()
    switch consumer {
    case .cursor(let cursor, let partitions, let begun):
      set("kind", "cursor")
      set("name", cursor.name)
      set("logs", [cursor.log])
      set("lag", cursor.lag)
      set("lost", cursor.lost)
      set("updated", time: cursor.updatedUnixNano)
      if partitions == 1 {
        set("nextOffset", cursor.nextOffset)
      } else {
        set("partitionCount", partitions)
        set("committedPartitions", begun)
      }
    case .group(let group, let unread):
      set("kind", "group")
      set("name", group.name)
      set("logs", group.config?.logs ?? [])
      if let tags = group.config?.tags, !tags.isEmpty { set("tagFilter", tags) }
      set("lag", group.lag)
      set("lost", group.lost)
      set("updated", time: group.updatedUnixNano)
      set("oldestWaiting", time: group.oldestWaitingUnixNano)
      set("memberCount", group.memberCount)
      if let kafka = group.kafka {
        set("kafkaState", kafka.state)
        set("unread", unread?.records ?? group.lag)
        set("partitionsWithoutOffset", unread?.partitionsWithoutOffset ?? 0)
        return
      }
      set("blockedSlots", group.blockedSlots)
      set("deadLetters", group.deadLetters)
      set("deadLettersWaiting", group.deadLettersWaiting)
      set("redriving", group.redriving)
      set("paused", group.paused)
      set("failing", group.failing)
      set("isolatedSlots", group.isolatedSlots)
      set("deadLetterLog", group.config?.deadLetterLog ?? "")
    }
  }

  fileprivate init(offsets: Range<UInt64>) {
    self.init()
    set("from", offsets.lowerBound)
    set("to", offsets.upperBound)
  }

  private init(partition: KafkaPartitionInfo) {
    self.init()
    set("log", partition.log)
    if partition.isCommitted { set("nextOffset", partition.nextOffset) }
    set("endOffset", partition.endOffset)
    set("lag", partition.lag)
    set("member", partition.member)
  }

  fileprivate init(unread partition: UnreadPartition) {
    self.init()
    set("log", partition.log)
    set("endOffset", partition.endOffset)
    set("records", partition.records)
    set("unread", partition.unread)
  }

  fileprivate init(details group: GroupInfo, unread: UnreadTotal?) {
    self.init(consumer: .group(group, unread: unread))
    if let kafka = group.kafka {
      set("partitions", kafka.partitions.map(JSONObject.init(partition:)))
    } else if let logs = group.config?.logs, logs.count == 1, LogName.isLog(logs[0]) {
      // Positions are offsets only if the source is one log.
      set("nextOffset", group.slots.compactMap { $0.state?.position }.min() ?? 0)
    }
    set(
      "members",
      group.members.map { member in
        var entry = JSONObject()
        entry.set("id", String(member.memberID))
        entry.set("name", member.name)
        entry.set("subject", member.subject)
        entry.set("slots", member.slots)
        return entry
      })
    set("notes", group.notes)
    let names = Dictionary(group.members.map { ($0.memberID, $0.name) }, uniquingKeysWith: { $1 })
    set(
      "blocked",
      group.slots.compactMap { slot -> JSONObject? in
        guard let state = slot.state, state.attempts > 0 || slot.suspect || slot.retryAtUnixNano > 0
        else { return nil }
        var entry = JSONObject()
        entry.set("slot", state.slot)
        entry.set("attempts", state.attempts)
        entry.set("member", names[slot.memberID] ?? "")
        entry.set("log", slot.log)
        entry.set("offset", slot.offset)
        entry.set("error", slot.error)
        entry.set("suspect", slot.suspect)
        entry.set("rejected", slot.rejected)
        entry.set("retryAt", time: slot.retryAtUnixNano)
        return entry
      })
  }
}
