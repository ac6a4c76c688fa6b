import ClusterProtocol
package import CommitLog
import Mutants
package import Replication
import LogState
package import Raft

/// Keeps the bucket up to date while its replica leads (docs/bucket.md). It has no clock and no thread: its owner calls it on
/// the replica's event loop, and carries out its actions.
package final class Uploader<D: Disk> {
  /// With a short interval, a round that merely takes its time raises no alarm for so many nanoseconds.
  private static var leastDelayOfAlarm: UInt64 { 30_000_000_000 }
  private static var maxSuspects: Int { 100_000 }

  private let replica: Replica<D>
  private let store: any ObjectStore
  private let options: UploadOptions
  /// Nil unless this server leads.
  private var schedule: Schedule<D>?
  /// The job that waits for the upload thread or for another server. It may be of an earlier term.
  private var busy: (job: Job<D>, schedule: Schedule<D>, step: UploadStep?)?
  private var actions: [UploadAction] = []
  private var requests: [(id: UInt64, request: UploadRequest)] = []
  private var suspects: Set<ObjectName> = []
  /// Since when some change has been without a restore point.
  private var changed: Instant?
  private var lacksRecords: Bool = false
  private var ages: RestorePointAges
  /// By how many nanoseconds another member keeps restore points longer than this one.
  private var extraKeep: UInt64 = 0
  private var addresses: VoterAddresses
  private var nextNotes: Instant = .zero

  /// - Parameter addressOf: where a member runs now, if that is known. By default, the log's addresses are up to date.
  package init(
    _ replica: Replica<D>, store: any ObjectStore, options: UploadOptions,
    addressOf: ((NodeID) -> String?)? = nil
  ) {
    addresses = VoterAddresses(of: replica.id, atStart: replica.latest, lookUp: addressOf)
    (self.replica, self.store, self.options) = (replica, store, options)
    ages = RestorePointAges(atStart: replica.states.applied.bucket)
  }

  /// When `next` must be called even without an event.
  package var due: Instant { busy == nil ? schedule?.due ?? .never : .never }

  /// Call until it returns nil: after each turn of the replica, after each other call, and at `due`.
  package func next(at now: Instant) -> UploadAction? {
    if replica.states.applied.bucket.restoreIndex != ages.index {
      ages.note(replica.states.applied.bucket, at: now)
    }
    let isTimeForNotes: Bool = now >= nextNotes
    if isTimeForNotes {
      nextNotes = now + options.retryDelay
      addresses.follow(replica.latest)
      extraKeep = replica.retention.bucketKeep - replica.settings.bucketKeep
    }
    ages.advance(to: now, keep: options.keep + extraKeep)
    followRole(at: now)
    if schedule?.checks.isEmpty == false { actions += schedule?.answerChecks() ?? [] }
    guard actions.isEmpty else { return actions.removeFirst() }
    guard let schedule else { return nil }
    changed = replica.states.applied.lacksRestorePoint ? changed ?? now : nil
    if isTimeForNotes, let action = updateNotes(schedule, at: now) { return action }
    let action: UploadAction? = busy == nil ? advance(schedule, at: now) : nil
    busy?.step?.allow(percent: replica.needsUploadNow ? 100 : schedule.percent(at: now))
    return action
  }

  package func finished(at now: Instant) {
    guard let (job, own, _) = busy.take(), own === schedule else { return }
    actions += own.advance(job, at: now)
  }

  /// Takes the answer to the action `fetch`; nil if there is none.
  package func fetched(_ pieces: Pieces?) {
    guard let job = busy.take()?.job, case .fetch(_, _, let then) = job.step else { return }
    job.step = .request { try then(pieces) }
  }

  /// An action `answer` follows.
  package func request(_ request: UploadRequest, id: UInt64) { requests.append((id, request)) }

  /// Forgets a request `check` that has no answer yet.
  package func withdraw(_ id: UInt64) {
    requests.removeAll { $0.id == id }
    schedule?.checks.removeAll { $0.id == id }
  }

  /// Has the next round read the damaged objects again, and try to rewrite them.
  package func reexamineDamage() { schedule?.wantsReexamination = true }

  /// Has the leader check an object that a reader could not use, and rewrite it if it is damaged.
  package func suspect(_ object: String) {
    guard schedule != nil, suspects.count < Self.maxSuspects, let name = ObjectName(object) else {
      return
    }
    suspects.insert(name)
  }

  /// Nil unless this server leads. Looks at all local files.
  package func status(at now: Instant) -> UploadStatus? {
    guard replica.core.role == .leader else { return nil }
    let state: ReplicatedState = replica.applied
    var status: UploadStatus = schedule?.status ?? UploadStatus()
    (status.manifest, status.uploadedIndex) = (state.bucket.manifest, state.bucket.index)
    status.commitIndex = state.position.index
    if state.lastChange > state.bucket.index || state.bucket.index == 0 {
      status.backlogBytes = localBytes(after: state.bucket.index)
    }
    if status.phase == .current, state.lastChange > status.restoreIndex || !suspects.isEmpty {
      status.phase = .pending
    }
    guard let schedule else {
      (status.restoreIndex, status.restoreTime) = (
        state.bucket.restoreIndex, state.bucket.restoreTime
      )
      return status
    }
    if lacksRecords { (status.phase, status.detail) = (.waiting, "the leader may lack records") }
    // A restore point that is committed, but has no marker, does not count.
    let isAnnounced: Bool = status.restoreIndex == state.bucket.restoreIndex
    let waited: UInt64 = now.since(max(schedule.saved, isAnnounced ? changed ?? now : .zero))
    status.isBehind =
      status.phase != .notOwned && waited / 3 >= options.interval
      && (status.phase == .failing || waited >= Self.leastDelayOfAlarm)
    return status
  }

  private func localBytes(after index: UInt64) -> UInt64 {
    func share(_ indexes: ClosedRange<UInt64>, of bytes: UInt64) -> UInt64 {
      let later: UInt64 = indexes.upperBound - min(indexes.upperBound, index)
      return UInt64(Double(bytes) * min(1, Double(later) / Double(indexes.count)))
    }
    var sum: UInt64 = 0
    for pack in replica.engine.localPacks { sum += share(pack.indexes, of: pack.bytes) }
    for segment in replica.engine.segmentSizes { sum += share(segment.indexes, of: segment.bytes) }
    return sum
  }

  /// A session begins when the applied state has all entries of earlier leaders.
  private func followRole(at now: Instant) {
    let (leads, term): (Bool, UInt64) = (replica.core.role == .leader, replica.core.hard.term)
    if let old = schedule, !leads || old.session.term != term {
      for (id, _) in old.served + old.waiting { actions.append(.answer(id: id, .notLeader)) }
      for (id, _) in old.checks { actions.append(.answer(id: id, .notLeader)) }
      (schedule, changed, suspects, lacksRecords) = (nil, nil, [], false)
    }
    if leads, schedule == nil {
      guard replica.states.applied.tail.lastTerm == term else { return }
      let state: ReplicatedState = replica.applied
      let hasMoved: Bool = addresses.haveAllChanged(state) && !Mutant.movedClusterOwnsAlone.isOn
      let session = Session<D>(
        replica, state.bucket, history: state.histories.current, store, options,
        addresses: addresses.current(state), hasMoved: hasMoved)
      schedule = Schedule(session, at: now)
    }
    while let (id, request) = requests.popLast() {
      schedule?.add(request, id: id, at: now)
      if schedule == nil { actions.append(.answer(id: id, .notLeader)) }
    }
  }

  /// What the next leader has to know, in `state`.
  private func withNotes(_ state: BucketState, _ schedule: Schedule<D>) -> BucketState {
    var state: BucketState = state
    state.notes = replica.states.latest.bucket.notes
    guard state.isOwned else { return state }
    state.notes.damaged = schedule.damagedPacks
    // The old addresses stay until this cluster has a number of its own.
    if schedule.session.movedOwner != ObjectName(state.manifest)?.owner {
      state.notes.voters = addresses.current(replica.latest)
    }
    return state
  }

  /// Independent of the jobs, which may wait for the store.
  private func updateNotes(_ schedule: Schedule<D>, at now: Instant) -> UploadAction? {
    let old: BucketState = replica.states.latest.bucket
    let new: BucketState = withNotes(old, schedule)
    return new == old ? nil : .effects(replica.proposeManifest(new, after: old, at: now))
  }

  private func advance(_ schedule: Schedule<D>, at now: Instant) -> UploadAction? {
    let session: Session<D> = schedule.session
    if !suspects.isEmpty { schedule.suspect(exchange(&suspects, with: [])) }
    (session.isAwaited, session.isUrgent) = (replica.needsUpload, replica.needsUploadNow)
    session.sweep.wanted = replica.states.applied.erasures.awaitedUpload
    session.sweep.isOpen = !replica.states.applied.erasures.sweeps.isEmpty
    if case .commit(let new, let then) = schedule.uploads.step,
      replica.states.applied.bucket.withoutNotes == new
    {
      session.state = new
      (schedule.uploads.step, schedule.uploads.pausedUntil) = (.request(then), .zero)
    }
    if case .confirmLeadership(let index?, let then) = schedule.uploads.step,
      replica.states.applied.position.index > index
    {
      (schedule.uploads.step, schedule.uploads.pausedUntil) = (.request(then), .zero)
    }
    guard
      let job = schedule.job(
        at: now, time: replica.time(at: now), wallClock: replica.wallClock, lastOld: ages.lastOld,
        extraKeep: extraKeep)
    else {
      return nil
    }
    switch job.step ?? .done {
    case .done: preconditionFailure("a job without a step has its turn in term \(session.term)")
    case .request(let body): return run(job, of: schedule, body)
    case .work(let body):
      let basis: UploadBasis<D>? = replica.uploadBasis(at: now)
      lacksRecords = basis == nil
      if let basis { return run(job, of: schedule) { try body(basis) } }
      job.pausedUntil = now + options.retryDelay
      return advance(schedule, at: now)
    case .fetch(let indexes, let node, _):
      busy = (job, schedule, nil)
      return .fetch(indexes, from: node)
    case .commit(let new, _):
      // Repeated, since a full disk may refuse or withdraw the entry.
      job.pausedUntil = now + options.retryDelay
      return .effects(
        replica.proposeManifest(withNotes(new, schedule), after: session.state, at: now))
    case .confirmLeadership(let known, let then):
      let last: UInt64 = replica.latest.position.index
      let index: UInt64 = known ?? last
      job.step = .confirmLeadership(after: index, then: then)
      job.pausedUntil = now + options.retryDelay
      guard last <= index else { return advance(schedule, at: now) }
      return .effects(
        replica.proposeManifest(withNotes(session.state, schedule), after: session.state, at: now))
    }
  }

  private func run(_ job: Job<D>, of schedule: Schedule<D>, _ body: @escaping Step<D>.Next)
    -> UploadAction
  {
    let step: UploadStep = UploadStep { job.result = Result(catching: body) }
    busy = (job, schedule, step)
    return .run(step)
  }
}
