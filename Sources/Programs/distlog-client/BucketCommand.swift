import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct BucketCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "bucket",
    abstract: "Show and check the cluster's S3 bucket, and manage its restore points.",
    discussion: """
        distlog-client bucket status
        distlog-client bucket verify

      Servers with the setting bucket.url upload all logs. `distlogd restore --from-bucket` brings them back.
      """,
    subcommands: [
      BucketStatusCommand.self, BucketVerifyCommand.self, BucketSaveCommand.self,
      BucketTakeOverCommand.self, BucketDiscardCommand.self,
    ])
}

struct BucketStatusCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "status", abstract: "Show the size, the backlog and the newest restore point.",
    discussion: """
        distlog-client bucket status

      The state is `current` if the newest restore point has all changes, and `pending` if some wait for the next one. \
      With `damaged`, a restore would lack objects. With `failing`, `not-owned` or `waiting`, nothing is uploaded.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let bucket: BucketStatus = try await context.client().checkBucket().requireBucket()
    try context.show(json: bucket.json, table: bucket.table)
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

  func run(_ context: VerbContext) async throws {
    let result: BucketVerification = try await context.client().verifyBucket()
    if result.objects == 0, result.damaged["restore-points/"] != nil {
      throw ProgramFailure(
        .unhealthy, code: .noRestorePoint,
        "nothing was checked: this cluster has no restore point in the bucket",
        hint: "`bucket status` says why")
    }
    let damaged: [JSONObject] = JSONObject.objects(result.damaged)
    var text: String = result.damaged.sorted { $0.key < $1.key }.map { "\($0): \($1)\n" }.joined()
    text += "checked \(sizeText(result.bytes, objects: result.objects)): \(damaged.count) damaged\n"
    let object: JSONObject = ["objects": result.objects, "bytes": result.bytes, "damaged": damaged]
    try context.show(json: object, table: text)
    guard damaged.isEmpty else {
      throw ProgramFailure(
        .unhealthy, code: .bucketDamaged, "the bucket has damaged or missing objects",
        hint:
          "the leader now rewrites those whose records a server has; `bucket status` shows what is left, and what to do"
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
      Never run it in a drill: the previous owner stops uploading. That one's last restore point is kept until \
      `bucket discard`, unless this cluster continues from it.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let status: ClusterStatus = try await client.clusterStatus()
      let bucket: BucketStatus = try status.requireBucket()
      let (isOwner, isNew): (Bool, Bool) = (
        bucket.state != "not-owned" && !bucket.isDisputed, bucket.manifest.isEmpty
      )
      context.notes.warn(
        isOwner
          ? "this cluster is not known to need a take-over: its state is \(bucket.state)"
          : bucket.detail)
      if isNew, !isOwner {
        context.notes.warn(
          "this cluster has never used the bucket, and gets none of its records: `distlogd restore --from-bucket` brings those back"
        )
      }
      return Confirmation.Effect(
        text:
          "make the cluster \(status.clusterID) the owner of \(bucket.url). Any other cluster stops uploading there, "
          + "and its last restore point is kept unless this cluster continues from it; its earlier ones expire within bucket.keep. "
          + "It is refused if this cluster has evicted live records that the bucket lacks",
        json: bucket.json)
    }
    guard goesOn else { return }
    let bucket: BucketStatus = try await client.takeOverBucket().requireBucket()
    try context.show(
      json: bucket.json,
      table: "this cluster owns \(bucket.url)\n" + bucket.kept.map { "kept: \($0.text)\n" }.joined()
    )
  }
}

struct BucketSaveCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "save", abstract: "Make a restore point now.",
    discussion: """
        distlog-client bucket save
        distlog-client bucket save --timeout 30m

      Returns when the bucket has a restore point with all that was committed before. A large backlog needs a longer timeout. \
      Exits 10 if the point lacks objects that are known to be damaged.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let bucket: BucketStatus = try await context.client().saveBucket().requireBucket()
    try context.show(json: bucket.json, table: "restore point \(bucket.pointText)\n")
    guard let (name, error) = bucket.damaged.min(by: { $0.key < $1.key }) else { return }
    throw ProgramFailure(
      .unhealthy, code: .bucketDamaged, "the restore point needs \(name): \(error)",
      hint: bucket.advice)
  }
}

struct BucketDiscardCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "discard", abstract: "Let a restore point expire that a take-over has kept.",
    discussion: """
        distlog-client bucket discard 1-2-30 --dry-run
        distlog-client bucket discard 1-2-30 --yes

      Within bucket.keep, the point is deleted with all records that only it has.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The name that `bucket status` shows after \"kept\".")
  var name: String

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    let numbers: [Substring] = name.split(separator: "-", omittingEmptySubsequences: false)
    guard numbers.count == 3, numbers.allSatisfy({ UInt64($0) != nil }) else {
      throw ValidationError(
        "\(name.debugDescription) is not the name of a restore point, such as 1-2-30")
    }
  }

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let bucket: BucketStatus = try await client.clusterStatus().requireBucket()
      guard let point = bucket.kept.first(where: { $0.name == name }) else {
        throw ProgramFailure(
          .precondition, code: .discardRefused, "no kept restore point has this name",
          hint: "`bucket status` shows them")
      }
      return Confirmation.Effect(
        text:
          "permanently delete the restore point \(point.text), with all records that only it has",
        json: point.json)
    }
    guard goesOn else { return }
    let bucket: BucketStatus = try await client.discardRestorePoint(name).requireBucket()
    try context.show(json: bucket.json, table: "\(name) is no longer kept\n")
  }
}

extension ClusterStatus {
  fileprivate func requireBucket() throws(ProgramFailure) -> BucketStatus {
    if let bucket { return bucket }
    throw ProgramFailure(
      .precondition, code: .noBucket, "the cluster has no bucket: set bucket.url on all servers")
  }
}
