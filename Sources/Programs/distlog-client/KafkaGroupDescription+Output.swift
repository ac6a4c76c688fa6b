import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension KafkaGroupDescription {
  func json(of group: GroupDescription) -> JSONObject {
    let kafka: JSONObject = [
      "state": state, "protocolType": protocolType, "protocol": protocolName,
      "generation": generation,
    ]
    var object: JSONObject = [
      "name": group.name, "logs": group.logs, "memberCount": group.memberCount, "lag": group.lag,
      "oldestWaiting": group.oldestWaiting.map(JSONTime.init), "lost": group.lost,
      "updated": group.updated > 0 ? JSONTime(group.updated) : nil, "kafka": kafka,
    ]
    guard !group.members.isEmpty || !partitions.isEmpty else { return object }
    let members: [JSONObject] = group.members.map {
      ["name": $0.name, "subject": $0.subject, "partitionCount": $0.slotCount]
    }
    object.set("members", members)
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
    ["log": log, "nextOffset": nextOffset, "endOffset": endOffset, "lag": lag, "member": member]
  }
}
