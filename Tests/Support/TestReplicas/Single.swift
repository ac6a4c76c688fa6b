import ClusterProtocol
package import LogState
import Maintenance
package import Raft
package import CommitLog
import ReplicaSetup
package import Replication
package import SimulatedDisk

/// The only server of a group. Its disk jobs are performed at once, unless a test holds them.
package struct Single {
  package let disk: SimulatedDisk
  package let replica: Replica<SimulatedDisk>
  package var now = Instant(nanoseconds: 1_000_000_000)
  /// Outcomes of commands, by their numbers.
  package private(set) var outcomes: [UInt64: CommandOutcome] = [:]
  /// Whether the disk ignores writes of entries.
  private let savesOnly: Bool
  /// Whether the disk waits until `finish` or `workOn`.
  private var isHeld = false
  /// Jobs that the disk has not performed yet.
  private var given: [DiskJob] = []
  private var last: UInt64 = 0
  /// Called before the disk performs jobs.
  package var onDisk: ([DiskJob]) -> Void = { _ in }

  package init(
    _ disk: SimulatedDisk = SimulatedDisk(), isNew: Bool = true, retention: UInt64 = 0,
    worksDisk: Bool = true, maxUncommittedBytes: Int = 256 << 20
  ) throws(CommitLogError) {
    self.disk = disk
    replica = try Single.open(
      disk, isNew: isNew, retention: retention, maxUncommittedBytes: maxUncommittedBytes, at: now)
    now = replica.deadline
    savesOnly = !worksDisk
    carryOut(replica.tick(at: now))
  }

  /// Opens a replica that has handled no event yet, and knows only what is on its disk.
  package static func open(
    _ disk: SimulatedDisk, isNew: Bool = false, retention: UInt64 = 0,
    maxUncommittedBytes: Int = 256 << 20, at now: Instant = Instant(nanoseconds: 1_000_000_000)
  ) throws(CommitLogError) -> Replica<SimulatedDisk> {
    var settings = Replica<SimulatedDisk>.Settings()
    settings.useCoordinators()
    settings.log.segmentBytes = 4096
    settings.log.indexBytes = 1200
    settings.log.reserveStep = 4096
    settings.log.retention = Retention(bytes: retention)
    settings.maxUncommittedBytes = maxUncommittedBytes
    let identity = LogIdentity(
      clusterID: UniqueID(high: 1, low: 1), storageID: UniqueID(high: 0, low: 1),
      logInstanceID: UniqueID(high: 1, low: 3))
    settings.log.newIdentity = { identity }
    let founder = Member(NodeID(low: 1), name: "n1", address: "", isLearner: false)
    return try Replica(
      "/data", disk: disk, settings: settings, initialMembers: [founder], isNew: isNew,
      random: SeededRandom(seed: 1), at: now)
  }

  /// Carries out the effects, and those that follow from them.
  package mutating func carryOut(_ effects: [ReplicaEffect]) {
    var effects = effects
    repeat {
      for effect in effects {
        switch effect {
        case .disk(let jobs): given = jobs
        case .answer(let batch, let term): batch.answer(term: term)
        case .resolved(let id, let outcome): outcomes[id] = outcome
        default: break
        }
      }
      effects = workDisk() + replica.endTurn(at: now)
    } while !effects.isEmpty
  }

  private mutating func workDisk() -> [ReplicaEffect] {
    guard !given.isEmpty, !isHeld, !(savesOnly && given.contains(where: \.isWrite)) else {
      return []
    }
    let jobs = given
    given = []
    onDisk(jobs)
    return replica.done(replica.disk.perform(jobs), at: now)
  }

  /// Queues `count` writes of one entry each behind another one. The caller performs them, and
  /// passes the results to `finish`.
  package mutating func gather(_ count: Int) -> [DiskJob] {
    isHeld = true
    for number in 0...count { _ = initProducer(name: "\(number)") }
    let first = given
    carryOut(replica.done(replica.disk.perform(first), at: now))
    return given
  }

  package mutating func finish(_ turn: DiskTurn) {
    isHeld = false
    given = []
    carryOut(replica.done(turn, at: now))
  }

  /// Sends requests while the disk waits, each as a call of its own. Returns the calls.
  package mutating func send(_ requests: [[UInt8]], isWaiting: Bool = false) -> [NotingCall] {
    isHeld = true
    return requests.map { value in
      let call = NotingCall(isWaiting: isWaiting)
      carryOut(replica.append(AppendBatch([Record(value: value)], for: call), at: now))
      return call
    }
  }

  /// Lets the disk perform the queued jobs, and those that follow.
  package mutating func workOn() {
    isHeld = false
    carryOut([])
  }

  package mutating func propose(
    _ values: [String], stamp: ProducerStamp? = nil, expecting offset: UInt64? = nil,
    as subject: String = ""
  ) -> AppendOutcome? {
    let call = NotingCall(as: subject)
    let batch = AppendBatch(
      values.map { Record(value: Array($0.utf8)) },
      condition: .init(producer: stamp, expectedOffset: offset), for: call)
    carryOut(replica.append(batch, at: now))
    return call.outcomes.first
  }

  /// Appends requests of one record each that arrive together, each from a call of its own.
  package mutating func propose(
    together requests: [(value: String, stamp: ProducerStamp?, expecting: UInt64?)]
  ) -> [AppendOutcome?] {
    let batch = AppendBatch()
    let calls = requests.map { request in
      let call = NotingCall(as: "")
      batch.add(
        [Record(value: Array(request.value.utf8))],
        condition: .init(producer: request.stamp, expectedOffset: request.expecting), for: call)
      return call
    }
    carryOut(replica.append(batch, at: now))
    return calls.map(\.outcomes.first)
  }

  package mutating func initProducer(as subject: String = "", name: String = "") -> ProducerStamp? {
    last += 1
    carryOut(replica.request(.initProducer(subject: subject, name: name), id: last, at: now))
    guard case .producer(let id, let epoch)? = outcomes[last] else { return nil }
    return ProducerStamp(id: id, epoch: epoch, sequence: 0)
  }

  /// Removes the segments that retention does not keep. Returns their number.
  package func applyRetention() throws(CommitLogError) -> Int {
    let applied = replica.applied.tail.nextIndex - 1
    var count = 0
    while try replica.disk.checkpointer.removeSegment(
      applied: applied,
      { (mayGo) throws(CommitLogError) in
        try replica.engine.applyRetention(now: replica.engine.options.clock(), mayGo)
      }) != nil
    { count += 1 }
    return count
  }

  package func records() throws(CommitLogError) -> [String] {
    let reader = LogReader(replica.engine, reach: .disk)
    let end = replica.committedEnd
    let records = try reader.read(from: 0, maxRecords: 10_000, maxBytes: 1 << 20)
    return records.prefix(Int(end)).map { String(decoding: $0.value, as: UTF8.self) }
  }
}
