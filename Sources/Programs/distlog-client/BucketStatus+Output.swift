import ClientProgram
import DistlogClient
import JSON
import LogAPI

func sizeText(_ bytes: UInt64, objects: UInt64) -> String {
  "\(ByteCountText.format(bytes)) in \(DecimalText.grouped(objects)) object\(objects == 1 ? "" : "s")"
}

extension BucketStatus {
  var pointText: String {
    restorePointIndex == 0
      ? (state == "not-owned" ? "none of this cluster" : "none")
      : "\(CalendarTime.format(restorePointTime)), up to entry \(restorePointIndex)"
        + (restorePointName.isEmpty ? "" : ", named \(restorePointName)")
  }

  /// Why new records may have no usable backup; nil if nothing is known.
  var problem: String? {
    if !["current", "pending"].contains(state) {
      return "the bucket's state is \(state): \(detail)"
        + (advice.isEmpty ? "" : ". Next: \(advice)")
    }
    return isDisputed
      ? detail : restorePointIndex == 0 ? "the bucket has no restore point yet" : nil
  }

  var table: String {
    var table = Table([("bucket", .left), (url, .left)])
    table.add(["state", detail.isEmpty ? state : "\(state): \(detail)"])
    if !advice.isEmpty { table.add(["next", advice]) }
    table.add(["restore point", pointText])
    for point in kept { table.add(["kept", point.text]) }
    for (name, error) in damaged.sorted(by: { $0.key < $1.key }) where !detail.hasPrefix(name) {
      table.add(["damaged", "\(name): \(error)"])
    }
    table.add(["objects checked", checkTime == 0 ? "not yet" : CalendarTime.format(checkTime)])
    table.add([
      "stored", objects == 0 && uploadedIndex > 0 ? "unknown" : sizeText(bytes, objects: objects),
    ])
    table.add(["backlog", ByteCountText.format(backlogBytes)])
    for server in servers {
      let evicted: String =
        "\(ByteCountText.format(server.evictedBytes)), up to entry \(server.evictedIndex)"
      table.add(["evicted on \(server.id)", server.evictedIndex == 0 ? "nothing" : evicted])
    }
    for id in silentServers { table.add(["evicted on \(id)", "unknown: it does not answer"]) }
    return table.text
  }

  var json: JSONObject {
    var object = JSONObject()
    object.set("url", url)
    object.set("state", state)
    object.set("detail", detail)
    object.set("manifest", manifest)
    object.set("uploadedIndex", uploadedIndex)
    object.set("commitIndex", commitIndex)
    object.set("objects", objects)
    object.set("bytes", bytes)
    object.set("backlogBytes", backlogBytes)
    object.set("restorePointIndex", restorePointIndex)
    object.set("restorePointTime", time: restorePointTime)
    let entries: [JSONObject] = servers.map { (server) -> JSONObject in
      [
        "id": server.id, "evictedIndex": server.evictedIndex, "evictedBytes": server.evictedBytes,
        "manifestIndex": server.manifestIndex,
      ]
    }
    object.set("servers", entries)
    object.set("silentServers", silentServers)
    object.set("restorePointName", restorePointName)
    object.set("advice", advice)
    object.set("disputed", isDisputed)
    object.set("kept", kept.map(\.json))
    object.set("damaged", JSONObject.objects(damaged))
    object.set("checkTime", time: checkTime)
    return object
  }
}

extension BucketStatus.KeptPoint {
  var text: String {
    index == 0
      ? "\(name), which has only the evicted records of a cluster without a restore point"
      : "\(name) of \(CalendarTime.format(time)), up to entry \(index)"
  }

  var json: JSONObject {
    ["name": name, "index": index, "time": JSONTime(time)]
  }
}

extension JSONObject {
  /// One for each damaged object, from its name and its fault.
  static func objects(_ damaged: [String: String]) -> [JSONObject] {
    damaged.sorted { $0.key < $1.key }.map { (name, error) -> JSONObject in
      ["object": name, "error": error]
    }
  }
}
