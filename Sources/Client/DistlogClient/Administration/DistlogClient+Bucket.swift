internal import LogAPI
internal import Protobuf

/// A cluster's history in its bucket.
public struct BucketStatus: Sendable, Equatable {
  /// What one server reads from the bucket instead of its disk.
  public struct Server: Sendable, Equatable {
    /// The server's `node.id`.
    public var id: String
    /// Index of the last entry that it has evicted; 0 if it has all records on its disk.
    public var evictedIndex: UInt64
    /// Size of the objects with the evicted entries.
    public var evictedBytes: UInt64
    /// Index of the last entry of the manifest by which it finds them.
    public var manifestIndex: UInt64
  }

  /// The last restore point of a cluster that a take-over has displaced. It stays until it is discarded.
  public struct KeptPoint: Sendable, Equatable {
    /// For `discardRestorePoint` and `distlogd restore --point`.
    public var name: String
    /// Raft index of its last entry; 0 if that cluster has uploaded records, but made no restore point.
    public var index: UInt64
    /// In nanoseconds since 1970.
    public var time: UInt64
  }

  /// The setting `bucket.url`.
  public var url: String
  /// "current" if the newest restore point has all changes, "pending" if some wait for the next one, or else "damaged", "failing",
  /// "not-owned" or "waiting".
  public var state: String
  /// Why uploads fail or wait.
  public var detail: String
  /// Name of the object that lists the current ones; empty before the first upload.
  public var manifest: String
  /// Raft index of the last entry in the bucket.
  public var uploadedIndex: UInt64
  /// Raft index of the last committed entry.
  public var commitIndex: UInt64
  /// Number of objects in the current manifest.
  public var objects: UInt64
  /// Their size. Earlier restore points take more.
  public var bytes: UInt64
  /// Size on the leader's disk of the entries that are not uploaded yet.
  public var backlogBytes: UInt64
  /// Raft index of the newest restore point's last entry; 0 if there is none.
  public var restorePointIndex: UInt64
  /// Time of that restore point, in nanoseconds since 1970; 0 if there is none.
  public var restorePointTime: UInt64
  /// Its name, for `distlogd restore --point`; empty if there is none.
  public var restorePointName: String
  /// The servers with `bucket.url` that the reporting server can reach.
  public var servers: [Server]
  /// The ids of the members that do not answer, and may have evicted records.
  public var silentServers: [String]
  /// What an operator should do; empty if nothing.
  public var advice: String
  /// Whether copies of the same data folders may use the prefix. Then nothing is deleted until a take-over.
  public var isDisputed: Bool
  /// The restore points that take-overs have kept.
  public var kept: [KeptPoint]
  /// What is wrong with the first damaged or missing objects, by their names.
  public var damaged: [String: String]
  /// When the leader has last looked for all objects, in nanoseconds since 1970; 0 if it has not yet.
  public var checkTime: UInt64

  init(_ info: BucketInfo) {
    (url, state, detail, manifest) = (info.url, info.state, info.detail, info.manifest)
    (uploadedIndex, commitIndex) = (info.uploadedIndex, info.commitIndex)
    (objects, bytes, backlogBytes) = (info.objects, info.bytes, info.backlogBytes)
    (restorePointIndex, restorePointTime) = (info.restorePointIndex, info.restorePointUnixNano)
    (silentServers, advice, isDisputed) = (info.silentServers, info.advice, info.isDisputed)
    kept = info.kept.map { KeptPoint(name: $0.name, index: $0.index, time: $0.unixNano) }
    damaged = Dictionary(info.damaged.map { ($0.name, $0.error) }) { $1 }
    (checkTime, restorePointName) = (info.checkedUnixNano, info.restorePointName)
    servers = info.servers.map {
      Server(
        id: $0.serverID, evictedIndex: $0.evictedIndex, evictedBytes: $0.evictedBytes,
        manifestIndex: $0.manifestIndex)
    }
  }
}

/// The result of reading the objects of a bucket.
public struct BucketVerification: Sendable, Equatable {
  /// Number of objects that were checked.
  public var objects: UInt64 = 0
  /// Their size.
  public var bytes: UInt64 = 0
  /// What is wrong with each damaged or missing object, by its name.
  public var damaged: [String: String] = [:]
}

extension DistlogClient {
  /// How much longer than the timeout a server may wait for its store.
  private static let storeWait: Duration = .seconds(60)

  /// Has the leader download all objects of the current history, and compare their checksums. It rewrites damaged ones whose
  /// records a server still has.
  public func verifyBucket() async throws(DistlogError) -> BucketVerification {
    var request: VerifyBucketRequest = VerifyBucketRequest()
    var result: BucketVerification = BucketVerification()
    repeat {
      let page: VerifyBucketResponse = try await callBucket(.verifyBucket, request)
      result.objects &+= page.objects
      result.bytes &+= page.bytes
      for object in page.damaged { result.damaged[object.name] = object.error }
      request.after = page.next
    } while !request.after.isEmpty
    return result
  }

  /// Makes this cluster the owner of its bucket, as is necessary after a restore. The previous owner stops uploading.
  /// Its last restore point is kept, unless this cluster continues from it.
  @discardableResult
  public func takeOverBucket() async throws(DistlogError) -> ClusterStatus {
    ClusterStatus(try await callBucket(.takeOverBucket, TakeOverBucketRequest()))
  }

  /// Like `clusterStatus`, but the leader first looks for the bucket's objects, for up to 2 s.
  public func checkBucket() async throws(DistlogError) -> ClusterStatus {
    var request = GetStatusRequest()
    request.checksBucket = true
    return ClusterStatus(
      try await askLeaderFirst(.getStatus, request.serialized()) { $0.raftState != "none" })
  }

  /// Makes a restore point with all that is committed, and returns when the bucket has it.
  @discardableResult
  public func saveBucket() async throws(DistlogError) -> ClusterStatus {
    ClusterStatus(try await callBucket(.saveBucket, SaveBucketRequest()))
  }

  /// Lets a kept restore point expire, and with it the records that no other one has.
  @discardableResult
  public func discardRestorePoint(_ name: String) async throws(DistlogError) -> ClusterStatus {
    var request = DiscardRestorePointRequest()
    request.name = name
    return ClusterStatus(try await callBucket(.discardRestorePoint, request))
  }

  private func callBucket<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: some ProtobufMessage
  ) async throws(DistlogError) -> Response {
    try await callLeader(
      path: method.path, request.serialized(), isRepeatable: true,
      longPoll: configuration.timeout + Self.storeWait)
  }
}
