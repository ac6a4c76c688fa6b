import CommitLog
import Maintenance
import Replication
import Raft

/// Starts the rounds, the collections of garbage and the audits of one term, and lets their steps take turns.
final class Schedule<D: Disk> {
  private static var maxReportedDamage: Int { 100 }
  /// The share of a core with which a round begins, and the nanoseconds in which it can grow to the whole core.
  private static var leastPercent: Double { 20 }
  private static var patience: UInt64 { 10_000_000_000 }
  /// An audit lists about so many objects in an interval, or in an hour if that is shorter.
  private static var longestAuditInterval: UInt64 { 3_600_000_000_000 }
  private static var listedObjects: Int { 10_000 }

  /// How old an audit may be for a request `check`, for each thousand objects.
  private static var auditLifetime: UInt64 { 1_000_000_000 }
  /// Between attempts to rewrite up to 32 damaged objects without reading them: a server may be back, or its records given up.
  private static var repairInterval: UInt64 { 10_000_000_000 }

  let session: Session<D>
  let uploads: Job<D> = Job()
  /// What the session and the jobs had to report after the last step.
  private(set) var status: UploadStatus = UploadStatus()
  /// The changes before this time have a restore point.
  private(set) var saved: Instant
  /// The damaged objects with records, as of the same step.
  private(set) var damagedPacks: [String]
  /// The requests that wait for a round, and those that have one. The latter are all the same.
  private(set) var waiting: [(id: UInt64, request: UploadRequest)] = []
  private(set) var served: [(id: UInt64, request: UploadRequest)] = []
  /// The requests that wait for an audit which has begun after a certain time.
  var checks: [(id: UInt64, after: Instant)] = []
  var wantsReexamination: Bool = false
  private let collection: Job<D> = Job()
  private let auditing: Job<D> = Job()
  private let garbage: Garbage<D>
  private let audit: Audit<D>
  private var round: (work: Round<D>, began: Instant)?
  private var nextRestorePoint: Instant
  private var nextCleaning: Instant
  private var nextCollection: Instant
  private var nextAudit: Instant = .zero
  private var nextRepair: Instant = .zero
  private var nextSweep: Instant = .zero
  private var isRepairing: Bool = false
  /// When the last audit began, and the last one that has listed all objects.
  private var auditBegan: Instant = .zero
  private var lastAudit: Instant?
  private var awaitedSince: Instant?
  /// The one whose step was the last comes last.
  private var jobs: [Job<D>]

  init(_ session: Session<D>, at now: Instant) {
    (self.session, garbage, audit) = (session, Garbage(session), Audit(session, at: now))
    (jobs, damagedPacks) = ([uploads, auditing, collection], [])
    (saved, nextRestorePoint, nextCleaning) = (now, now, now)
    nextCollection = now + min(session.options.interval, session.options.garbageInterval)
    report(RestoreMarker(latestOf: session.state))
    updateStatus()
  }

  /// The share of a core for uploads. It grows, at first slowly, until a restore point is late by an interval, or while
  /// eviction waits. So it reaches what the rate of writes needs, and a round that is in time stays near the least.
  func percent(at now: Instant) -> UInt64 {
    guard waiting.isEmpty, served.isEmpty else { return 100 }
    let allowed: UInt64 = max(session.options.interval, Self.patience)
    let late: Double = Double(now.since(nextRestorePoint)) / Double(allowed)
    let awaited: Double = Double(now.since(awaitedSince ?? now)) / Double(Self.patience)
    let urgency: Double = min(1, max(late, awaited))
    let weight: Double = urgency * urgency * urgency
    return UInt64(Self.leastPercent + (100 - Self.leastPercent) * weight)
  }

  func add(_ request: UploadRequest, id: UInt64, at now: Instant) {
    guard request == .check else { return waiting.append((id, request)) }
    let isFresh: Bool =
      now.since(auditBegan) < Self.auditLifetime * UInt64(1 + status.objects / 1_000)
    checks.append((id, isFresh ? auditBegan : now))
    if !isFresh { nextAudit = now }
  }

  func answerChecks() -> [UploadAction] {
    let isStuck: Bool = status.phase == .failing || status.phase == .notOwned
    let done: [UInt64] = checks.filter { check in
      isStuck || lastAudit.map { $0 >= check.after } == true
    }.map(\.id)
    checks.removeAll { done.contains($0.id) }
    return done.map { .answer(id: $0, .done) }
  }

  /// Not while a step runs.
  var due: Instant { min(roundDue, min(collectionDue, auditDue)) }

  private var roundDue: Instant {
    if uploads.step != nil { return uploads.pausedUntil }
    if !waiting.isEmpty { return .zero }
    let hasWork: Bool =
      session.owner != nil
      && (session.isAwaited || session.needsRestorePoint || !session.suspects.isEmpty)
    let repair: Instant =
      session.owner == nil || damagedPacks.isEmpty
      ? .never : wantsReexamination ? .zero : nextRepair
    let sweep: Instant = session.owner != nil && session.sweep.hasWork ? nextSweep : .never
    return max(
      uploads.pausedUntil,
      hasWork || uploads.failure != nil ? .zero : min(nextRestorePoint, min(repair, sweep))
    )
  }

  private var collectionDue: Instant {
    collection.step != nil ? collection.pausedUntil : nextCollection
  }

  private var auditDue: Instant {
    if auditing.step != nil { return auditing.pausedUntil }
    guard session.ownManifest != nil else { return .never }
    return max(auditing.pausedUntil, isAudited && auditing.failure == nil ? nextAudit : .zero)
  }

  private var isAudited: Bool { audit.checked?.owner == session.owner }

  /// The job whose step is next.
  /// `time`, less `extraKeep`, and `lastOld` are for `Garbage.collect`. Without the first, an audit goes by `wallClock`.
  func job(
    at now: Instant, time: @autoclosure () -> UInt64?, wallClock: @autoclosure () -> UInt64,
    lastOld: ObjectName?, extraKeep: UInt64
  ) -> Job<D>? {
    awaitedSince = session.isAwaited ? awaitedSince ?? now : nil
    if uploads.step == nil, now >= roundDue { beginRound(at: now) }
    if collection.step == nil, now >= nextCollection {
      nextCollection = now + min(session.options.interval, session.options.garbageInterval)
      if let current = session.ownManifest, let time = time() {
        collection.step = garbage.collect(
          before: current, at: time - min(time, extraKeep), lastOld: lastOld)
      }
    }
    if auditing.step == nil, now >= auditDue, let current = session.ownManifest {
      let intervals = UInt64(1 + current.packs.count / Self.listedObjects)
      nextAudit = now + intervals * min(session.options.interval, Self.longestAuditInterval)
      auditBegan = now
      auditing.step = audit.run(current, at: now, time: time() ?? wallClock())
    }
    return jobs.first { $0.step != nil && now >= $0.pausedUntil }
  }

  private func beginRound(at now: Instant) {
    let request: UploadRequest? = waiting.first?.request
    served = waiting.filter { $0.request == request }
    waiting.removeAll { $0.request == request }
    let isDue: Bool = now >= nextRestorePoint
    let new: Round<D> = Round(
      session, isRegular: isDue || saves, cleans: isDue && !saves && now >= nextCleaning)
    if new.cleans { nextCleaning = now + session.options.interval }
    let isAsked: Bool =
      exchange(&wantsReexamination, with: false) || request == .save(isForced: true)
    // Otherwise a long sweep would begin with the same objects again and again.
    if isAsked || session.suspects.isEmpty && (new.cleans || now >= nextRepair) {
      session.retryRepairs(reading: isAsked || new.cleans)
    }
    isRepairing = !session.suspects.isEmpty
    round = (new, now)
    uploads.pausedUntil = .zero
    uploads.step = new.begin(for: request)
  }

  private var saves: Bool { if case .save = served.first?.request { true } else { false } }

  /// Handles the end of a step.
  func advance(_ job: Job<D>, at now: Instant) -> [UploadAction] {
    let error: (any Error)? = job.advance(session.options, at: now)
    jobs = jobs.filter { $0 !== job } + [job]
    defer { updateStatus() }
    if job === collection, job.step == nil, error == nil {
      nextCollection = now + session.options.garbageInterval
    }
    if job === auditing, audit.hasListed { lastAudit = auditBegan }
    guard job === uploads, let (work, began) = round else { return [] }
    var actions: [UploadAction] = []
    if let damage = error as? CommitLogError, damage.damagedSegment != nil {
      actions.append(.effects([.damaged(damage)]))
    }
    if let answer = work.answer ?? (job.step == nil ? outcome(of: work, error) : nil) {
      if case .discard = served.first?.request { nextCollection = now }
      actions += exchange(&served, with: []).map { .answer(id: $0.id, answer) }
    }
    guard job.step == nil else { return actions }
    // A backlog takes several rounds.
    (round, waiting, served) = (nil, waiting + served, [])
    if isRepairing || now >= nextRepair {
      nextRepair = now + Self.repairInterval * UInt64(1 + session.damaged.count / 32)
    }
    let isSweepStuck: Bool = !session.damaged.isEmpty || !session.sweep.failed.isEmpty
    nextSweep = now + (isSweepStuck ? Self.repairInterval : session.options.retryDelay)
    if error == nil, work.hasSavedAll { saved = began }
    if error == nil, work.isRegular, work.hasSavedAll || session.owner == nil {
      nextRestorePoint = began + session.options.interval
    }
    guard error != nil else { return actions }
    job.pausedUntil = max(
      job.pausedUntil, now + session.options.pause(doublings: session.wastedRounds))
    // Cleaning that keeps failing must not hold up new entries.
    if work.cleans { nextCleaning = job.pausedUntil + session.options.interval }
    return actions
  }

  /// Of the requests of a round that has ended; nil if they need another one.
  private func outcome(of work: Round<D>, _ error: (any Error)?) -> UploadAnswer? {
    if let error { return error is UploadRefusal ? .refused("\(error)") : .failed("\(error)") }
    guard session.owner != nil else {
      return .refused(session.exclusion.map { "\($0.why). Next: \($0.advice)" } ?? "")
    }
    return work.hasSavedAll ? .done : nil
  }

  /// Not while a step runs.
  func suspect(_ names: Set<ObjectName>) {
    for name in names { session.suspect(name) }
    updateStatus()
  }

  private func report(_ marker: RestoreMarker?) {
    if let marker { (status.restoreIndex, status.restoreTime) = (marker.index, marker.time) }
    status.restoreName = marker?.name ?? status.restoreName
  }

  private func updateStatus() {
    report(session.announced)
    if let manifest = session.manifest, status.manifest != manifest.name.description {
      status.manifest = manifest.name.description
      (status.objects, status.bytes) = (manifest.packs.count, manifest.bytes)
    }
    // Any of them: this runs on the event loop after each step, and all objects may be lost.
    let damaged: [(key: ObjectName, value: String)] = session.damaged.prefix(Self.maxReportedDamage)
      .sorted { $0.key < $1.key }
    status.damaged = damaged.map { name, fault in
      let records: String = session.needed[name].map { "; it has records of \($0)" } ?? ""
      return ObjectDamage(object: name.description, error: fault + records)
    }
    damagedPacks = damaged.filter { $0.key.kind == .pack }.map(\.key.description)
    (status.kept, status.checkTime) = (
      session.exclusion == nil ? session.kept : [], audit.checked?.time ?? 0
    )
    status.isDisputed = session.owners.isDisputed
    updatePhase()
    status.sweep = session.sweep.status
    (status.sweep.kept, status.sweep.failure) = (status.kept, status.detail)
  }

  private func updatePhase() {
    let isSettled: Bool =
      session.announced != nil && !session.needsRestorePoint && session.suspects.isEmpty
      && isAudited
    (status.phase, status.detail) = (isSettled ? .current : .pending, "")
    (status.advice, status.keepsGarbage) = (
      status.isDisputed ? UploadStatus.disputeAdvice : "", false
    )
    if let exclusion = session.exclusion {
      (status.phase, status.detail, status.advice) = (.notOwned, exclusion.why, exclusion.advice)
      if let claim = exclusion.lostClaim {
        status.damaged = [ObjectDamage(object: claim, error: "it is missing")]
      }
    } else if let why = uploads.failure ?? auditing.failure {
      (status.phase, status.detail) = (.failing, why)
    } else if let first = status.damaged.first {
      (status.phase, status.detail) = (.damaged, "\(first.object): \(first.error)")
      status.advice = UploadStatus.repairAdvice
    } else if status.isDisputed {
      status.detail =
        "the prefix is disputed, so nothing is deleted until a take-over; this cluster uploads as owner \(session.owner ?? 0)"
    } else if let why = collection.failure {
      (status.keepsGarbage, status.detail) = (true, "cannot delete old objects: \(why)")
    }
  }
}
