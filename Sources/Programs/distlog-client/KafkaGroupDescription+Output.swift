import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension KafkaGroupDescription {
  func json(of group: GroupDescription) -> JSONObject {
    var (object, kafka) = (JSONObject(), JSONObject())
    object.set("name", group.name)
    object.set("logs", group.logs)
    object.set("memberCount", group.memberCount)
    object.set("lag", group.lag)
    if let time = group.oldestWaiting { object.set("oldestWaiting", time: time) }
    object.set("lost", group.lost)
    if group.updated > 0 { object.set("updated", time: group.updated) }
    kafka.set("state", state)
    kafka.set("protocolType", protocolType)
    kafka.set("protocol", protocolName)
    kafka.set("generation", generation)
    object.set("kafka", kafka)
    guard !group.members.isEmpty || !partitions.isEmpty else { return object }
    object.set(
      "members",
      group.members.map { member in
        var entry = JSONObject()
        entry.set("name", member.name)
        entry.set("subject", member.subject)
        entry.set("partitionCount", member.slotCount)
        return entry
      })
    object.set("partitions", partitions.map(\.json))
    return object
  }

  func table(of group: GroupDescription) -> String {
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["name", group.name])
    table.add([
      "protocol",
      ["Kafka", protocolType, protocolName].filter { !$0.isEmpty }.joined(separator: ", "),
    ])
    table.add(["state", "\(state), generation \(generation)"])
    table.add(["members", "\(group.memberCount)"])
    table.add(["lag", DecimalText.grouped(group.lag)])
    if let time = group.oldestWaiting { table.add(["oldest waiting", CalendarTime.format(time)]) }
    if group.lost > 0 { table.add(["lost", DecimalText.grouped(group.lost)]) }
    table.add(["committed", group.updated > 0 ? CalendarTime.format(group.updated) : "never"])
    var members = Table([("MEMBER", .left), ("SUBJECT", .left), ("PARTITIONS", .right)])
    for member in group.members {
      members.add([member.name, member.subject, "\(member.slotCount)"])
    }
    return table.text + (group.members.isEmpty ? "" : "\n" + members.text) + partitionTable
  }

  private var partitionTable: String {
    var table = Table([
      ("LOG", .left), ("OFFSET", .right), ("END", .right), ("LAG", .right), ("MEMBER", .left),
    ])
    for each in partitions {
      table.add([
        each.log, each.nextOffset.map(String.init) ?? "-", "\(each.endOffset)",
        each.nextOffset == nil ? "-" : DecimalText.grouped(each.lag), each.member ?? "-",
      ])
    }
    return partitions.isEmpty ? "" : "\n" + table.text
  }
}

extension KafkaGroupDescription.Partition {
  fileprivate var json: JSONObject {
    var object = JSONObject()
    object.set("log", log)
    if let nextOffset { object.set("nextOffset", nextOffset) }
    object.set("endOffset", endOffset)
    object.set("lag", lag)
    if let member { object.set("member", member) }
    return object
  }
}
