import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct BucketCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "bucket", abstract: "Show, check and take over the cluster's S3 bucket.",
    discussion: """
        distlog-client bucket status
        distlog-client bucket verify

      Servers with the setting bucket.url upload all logs. `distlogd restore --from-bucket` brings them back.
      """,
    subcommands: [BucketStatusCommand.self, BucketVerifyCommand.self, BucketTakeOverCommand.self])
}

struct BucketStatusCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "status", abstract: "Show the size, the backlog and the newest restore point.",
    discussion: """
        distlog-client bucket status

      The state is `current` if the newest restore point has all changes, and `pending` if some wait for the next one. \
      With `failing`, `not-owned` or `waiting`, nothing is uploaded.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @MainActor
  func run(_ context: VerbContext) async throws {
    let bucket: BucketStatus = try await context.client().clusterStatus().requireBucket()
    try context.show(json: bucket.json.text, table: bucket.table)
  }
}

struct BucketVerifyCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "verify", abstract: "Read all current objects, and compare their checksums.",
    discussion: """
        distlog-client bucket verify

      The leader downloads as much as `bucket status` shows. Exits 10 if an object is damaged or missing. The leader then \
      rewrites it, if a server still has its records.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @MainActor
  func run(_ context: VerbContext) async throws {
    let result: BucketVerification = try await context.client().verifyBucket()
    var damaged: [JSONObject] = []
    var text: String = ""
    for (name, error) in result.damaged.sorted(by: { $0.key < $1.key }) {
      var entry: JSONObject = JSONObject()
      entry.set("object", name)
      entry.set("error", error)
      damaged.append(entry)
      text += "\(name): \(error)\n"
    }
    text += "checked \(sizeText(result.bytes, objects: result.objects)): \(damaged.count) damaged\n"
    var object: JSONObject = JSONObject()
    object.set("objects", result.objects)
    object.set("bytes", result.bytes)
    object.set("damaged", damaged)
    try context.show(json: object.text, table: text)
    guard damaged.isEmpty else {
      throw ProgramFailure(
        .unhealthy, code: "BUCKET_DAMAGED", "the bucket has damaged or missing objects",
        hint:
          "the leader rewrites those whose records a server has: verify again, and see the alarms of `cluster status`"
      )
    }
  }
}

struct BucketTakeOverCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "take-over", abstract: "Make this cluster the one that writes to the bucket.",
    discussion: """
        distlog-client bucket take-over --dry-run
        distlog-client bucket take-over --yes

      After `distlogd restore`, `recover` or `accept-loss`, a cluster only reads its bucket until this command. \
      Never run it in a drill: the previous owner stops uploading, and loses the records that it has evicted.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var confirmation: Confirmation

  @MainActor
  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let status: ClusterStatus = try await client.clusterStatus()
      let bucket: BucketStatus = try status.requireBucket()
      return Confirmation.Effect(
        text:
          "make the cluster \(status.clusterID) the owner of \(bucket.url). Any other cluster stops uploading there, "
          + "and what only that one has uploaded is permanently deleted after bucket.keep",
        json: bucket.json)
    }
    guard goesOn else { return }
    let bucket: BucketStatus = try await client.takeOverBucket().requireBucket()
    try context.show(json: bucket.json.text, table: "this cluster owns \(bucket.url)\n")
  }
}

private func sizeText(_ bytes: UInt64, objects: UInt64) -> String {
  "\(ByteCountText.format(bytes)) in \(DecimalText.grouped(objects)) object\(objects == 1 ? "" : "s")"
}

extension ClusterStatus {
  fileprivate func requireBucket() throws(ProgramFailure) -> BucketStatus {
    if let bucket { return bucket }
    throw ProgramFailure(
      .precondition, code: "NO_BUCKET", "the cluster has no bucket: set bucket.url on all servers")
  }
}

extension BucketStatus {
  fileprivate var table: String {
    var table: Table = Table([("bucket", .left), (url, .left)])
    table.add(["state", detail.isEmpty ? state : "\(state): \(detail)"])
    if state == "not-owned" {
      table.add([
        "next",
        "if this cluster replaces the owner, as after a restore: distlog-client bucket take-over --yes. Never in a drill",
      ])
    }
    let point: String = "\(CalendarTime.format(restorePointTime)), up to entry \(restorePointIndex)"
    table.add(["restore point", restorePointIndex == 0 ? "none" : point])
    table.add([
      "stored", objects == 0 && uploadedIndex > 0 ? "unknown" : sizeText(bytes, objects: objects),
    ])
    table.add(["backlog", ByteCountText.format(backlogBytes)])
    for server in servers {
      let evicted: String =
        "\(ByteCountText.format(server.evictedBytes)), up to entry \(server.evictedIndex)"
      table.add(["evicted on \(server.id)", server.evictedIndex == 0 ? "nothing" : evicted])
    }
    return table.text
  }

  fileprivate var json: JSONObject {
    var object: JSONObject = JSONObject()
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
      var entry: JSONObject = JSONObject()
      entry.set("id", server.id)
      entry.set("evictedIndex", server.evictedIndex)
      entry.set("evictedBytes", server.evictedBytes)
      entry.set("manifestIndex", server.manifestIndex)
      return entry
    }
    object.set("servers", entries)
    return object
  }
}
