import Bucket
import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk
import Synchronization

/// The only server of a cluster, with its uploader. Its disk and its store take no time.
final class OnlyServer: AppendCaller {
  private static let second: UInt64 = 1_000_000_000
  /// All servers share it, so that a later cluster has later restore points.
  private static let time = Atomic<UInt64>(1_800_000_000 * second)

  let subject = ""
  let hasUnanswered = false
  var cut: LogFailure?
  let replica: Replica<SimulatedDisk>
  private let disk: SimulatedDisk
  private let uploader: Uploader<SimulatedDisk>
  private var now = Instant(nanoseconds: second)
  private var answer: UploadAnswer?

  /// - Parameters:
  ///   - original: the server whose folder this one runs on a copy of.
  ///   - point: the restore point that it begins with.
  init(
    _ store: MemoryStore, address: String = "a:1", copyOf original: OnlyServer? = nil,
    restoring point: RestoreMarker? = nil, evicts: Bool = false, checkedBytes: UInt64 = 1 << 30
  ) throws {
    var settings = ReplicaSettings()
    (settings.log.segmentBytes, settings.log.indexBytes, settings.log.reserveStep) = (
      32 << 10, 12 * 256, 8 << 10
    )
    settings.log.clock = { Self.time.add(1_000, ordering: .relaxed).newValue }
    settings.log.store = store
    (settings.maintenance.retentionInterval, settings.maintenance.packAfter) = (
      Self.second / 4, nil
    )
    settings.maintenance.localBytes = evicts ? DiskMark(share: 1, maxBytes: 1) : nil
    settings.maintenance.checkedBytesPerDay = checkedBytes
    var random = SeededRandom(seed: 1)
    disk = original?.disk.afterPowerCut(.none, &random) ?? SimulatedDisk()
    func member(_ id: NodeID) -> Member {
      Member(id, name: "n", address: address, isLearner: false)
    }
    if let point {
      try RestorePoint("\(point.manifest)", in: store).restore(
        into: "/data", disk: disk, options: settings.log)
    } else if original == nil {
      let id = UniqueID.random()
      var cluster = InitialCluster(
        clusterID: "\(UniqueID.random())", logID: "\(UniqueID.random())",
        time: settings.log.clock(),
        members: [member(NodeID(id))])
      cluster.featureLevel = settings.featureLevel
      try disk.makeFolder("/data")
      try BootstrapFile(in: "/data", disk: disk).write(BootstrapState(.forming, id, cluster))
    }
    let folder = ClusterFolder("/data", disk: disk, options: settings.log)
    var state = try folder.state(of: member)
    if state.phase != .member { state = try folder.complete(state) }
    replica = try Replica(
      "/data", disk: disk, settings: settings, initialMembers: state.initialCluster?.members ?? [],
      isNew: false, random: random, at: now)
    var options = UploadOptions(interval: Self.second, keep: 0)
    options.checkedBytesPerDay = checkedBytes
    uploader = Uploader(replica, store: store, options: options) { _ in address }
    run(seconds: 1)
    if replica.applied.members.map(\.address) != [address] {
      carryOut(
        replica.request(
          .changeMembers(.add(member(replica.id), featureLevel: settings.featureLevel)), id: 1,
          at: now))
    }
    run(seconds: 3)
  }

  var status: UploadStatus { uploader.status(at: now) ?? UploadStatus() }

  func run(seconds: Int = 4) {
    for _ in 0..<seconds * 10 {
      now = now + Self.second / 10
      Self.time.add(Self.second / 10, ordering: .relaxed)
      carryOut(replica.tick(at: now))
      while let action = uploader.next(at: now) {
        switch action {
        case .run(let step):
          step.run()
          uploader.finished(at: now)
        case .effects(let effects): carryOut(effects)
        case .fetch: uploader.fetched(nil)
        case .answer(_, let given): answer = given
        }
      }
    }
  }

  func ask(_ request: UploadRequest) -> UploadAnswer? {
    uploader.request(request, id: 1)
    run()
    return answer.take()
  }

  /// Appends records of 10,000 bytes to the default log. Three fill a segment.
  func append(_ count: Int = 1) {
    for _ in 0..<count {
      let batch = AppendBatch()
      batch.add(
        [Record(value: Array(repeating: UInt8(replica.committedEnd), count: 10_000))], log: nil,
        for: self)
      carryOut(replica.append(batch, at: now))
    }
  }

  func truncate(before offset: UInt64) {
    carryOut(
      replica.request(
        .moveStart(LogStart(offset: offset, index: 0, cause: .request)), id: 1, at: now))
  }

  /// The first byte of each live record, which is its offset.
  func read() throws -> [UInt8] {
    try (replica.applied.start.offset..<replica.committedEnd).flatMap {
      try LogReader(replica.engine, reach: .bucket).read(from: $0, maxRecords: 1, maxBytes: 1).map {
        $0.value[0]
      }
    }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {}
  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) { cut = failure }

  private func carryOut(_ first: [ReplicaEffect]) {
    var effects = first + replica.endTurn(at: now)
    while !effects.isEmpty {
      switch effects.removeFirst() {
      case .disk(let jobs): effects += replica.done(replica.disk.perform(jobs), at: now)
      case .answer(let batch, let term): batch.answer(term: term)
      case .maintain(.retention(let run)):
        let result = Result { () throws(CommitLogError) in
          try replica.disk.maintenance.applyRetention(run)
        }
        effects += replica.finish(.retention(result), at: now)
      case .maintain(.packing(let run)):
        effects += replica.finish(.packing(replica.disk.maintenance.pack(run)), at: now)
      case .maintain(.bucket(let job)):
        effects += replica.finish(.bucket(replica.disk.maintenance.perform(reading: job)), at: now)
      default: continue
      }
      effects += replica.endTurn(at: now)
    }
  }
}
