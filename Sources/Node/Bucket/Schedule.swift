import ClusterProtocol
import CommitLog
import LogGroup
import Raft

/// Starts the rounds and the collections of garbage of one term, and lets their steps take turns.
final class Schedule<D: Disk> {
  private static var maxReportedDamage: Int { 100 }
  /// The share of a core with which a round begins, and the nanoseconds in which it can grow to the whole core.
  private static var leastPercent: Double { 20 }
  private static var patience: UInt64 { 10_000_000_000 }

  let session: Session<D>
  let uploads: Job<D> = Job()
  /// What the session and the jobs had to report after the last step.
  private(set) var status: UploadStatus = UploadStatus()
  /// The changes before this time have a restore point.
  private(set) var saved: Instant
  /// The ids of the take-overs that wait for a round, and of those that have one.
  var waiting: [UInt64] = []
  private(set) var takingOver: [UInt64] = []
  private var hasTakenOver: Bool = false
  private let collection: Job<D> = Job()
  private let garbage: Garbage<D>
  private var round: (work: Round<D>, began: Instant)?
  private var nextRestorePoint: Instant
  private var nextCleaning: Instant
  private var nextCollection: Instant
  private var awaitedSince: Instant?
  private var collectionIsNext: Bool = false

  init(_ session: Session<D>, at now: Instant) {
    (self.session, garbage) = (session, Garbage(session))
    (saved, nextRestorePoint, nextCleaning) = (now, now, now)
    nextCollection = now + min(session.options.interval, session.options.garbageInterval)
    report(RestoreMarker(latestOf: session.state))
  }

  /// The share of a core for uploads. It grows, at first slowly, until a restore point is late by an interval, or while
  /// eviction waits. So it reaches what the rate of writes needs, and a round that is in time stays near the least.
  func percent(at now: Instant) -> UInt64 {
    let allowed: UInt64 = max(session.options.interval, Self.patience)
    let late: Double = Double(now.since(nextRestorePoint)) / Double(allowed)
    let awaited: Double = Double(now.since(awaitedSince ?? now)) / Double(Self.patience)
    let urgency: Double = min(1, max(late, awaited))
    let weight: Double = urgency * urgency * urgency
    return UInt64(Self.leastPercent + (100 - Self.leastPercent) * weight)
  }

  /// Not while a step runs.
  var due: Instant { min(roundDue, collectionDue) }

  private var roundDue: Instant {
    if uploads.step != nil { return uploads.pausedUntil }
    if !waiting.isEmpty { return .zero }
    let hasWork: Bool =
      session.owner != nil
      && (session.isAwaited || session.needsRestorePoint || !session.suspects.isEmpty)
    return max(uploads.pausedUntil, hasWork || uploads.failure != nil ? .zero : nextRestorePoint)
  }

  private var collectionDue: Instant {
    collection.step != nil ? collection.pausedUntil : nextCollection
  }

  /// The job whose step is next.
  /// `time` and `lastOld` are for `Garbage.collect`.
  func job(at now: Instant, time: @autoclosure () -> UInt64?, lastOld: ObjectName?) -> Job<D>? {
    awaitedSince = session.isAwaited ? awaitedSince ?? now : nil
    if uploads.step == nil, now >= roundDue { beginRound(at: now) }
    if collection.step == nil, now >= nextCollection {
      nextCollection = now + min(session.options.interval, session.options.garbageInterval)
      if let current = session.manifest, current.name.owner == session.owner, let time = time() {
        collection.step = garbage.collect(before: current, at: time, lastOld: lastOld)
      }
    }
    let mayUpload: Bool = uploads.step != nil && now >= uploads.pausedUntil
    let mayCollect: Bool = collection.step != nil && now >= collection.pausedUntil
    return mayCollect && (collectionIsNext || !mayUpload) ? collection : mayUpload ? uploads : nil
  }

  private func beginRound(at now: Instant) {
    let isRegular: Bool = now >= nextRestorePoint
    let new: Round<D> = Round(
      session, isRegular: isRegular, cleans: isRegular && now >= nextCleaning)
    if new.cleans { nextCleaning = now + session.options.interval }
    (takingOver, waiting, hasTakenOver) = (waiting, [], false)
    round = (new, now)
    uploads.pausedUntil = .zero
    uploads.step = new.begin(takesOver: !takingOver.isEmpty) { [weak self] in
      self?.hasTakenOver = true
    }
  }

  /// Handles the end of a step.
  func advance(_ job: Job<D>, at now: Instant) -> [UploadAction] {
    let error: (any Error)? = job.advance(session.options, at: now)
    collectionIsNext = job === uploads
    defer { updateStatus() }
    guard job === uploads else {
      if job.step == nil, error == nil { nextCollection = now + session.options.garbageInterval }
      return []
    }
    if job.step == nil, let (work, began) = round.take() {
      if error == nil, work.hasSavedAll { saved = began }
      if error == nil, work.isRegular, work.hasSavedAll || session.owner == nil {
        nextRestorePoint = began + session.options.interval
      }
      // Cleaning that keeps failing must not hold up new entries.
      if error != nil, work.cleans { nextCleaning = job.pausedUntil + session.options.interval }
    }
    var actions: [UploadAction] = []
    if let damage = error as? CommitLogError, damage.damagedSegment != nil {
      actions.append(.effects([.damaged(damage)]))
    }
    guard hasTakenOver || job.step == nil else { return actions }
    let why: String = job.failure ?? session.whyNotOwned ?? ""
    let answer: UploadAnswer =
      hasTakenOver ? .owned : error == nil || error is UploadRefusal ? .refused(why) : .failed(why)
    for id in exchange(&takingOver, with: []) { actions.append(.answer(id: id, answer)) }
    return actions
  }

  /// Not while a step runs.
  func suspect(_ names: Set<ObjectName>) {
    for name in names { session.suspect(name) }
    updateStatus()
  }

  private func report(_ marker: RestoreMarker?) {
    if let marker { (status.restoreIndex, status.restoreTime) = (marker.index, marker.time) }
  }

  private func updateStatus() {
    report(session.announced)
    if let manifest = session.manifest, status.manifest != manifest.name.description {
      status.manifest = manifest.name.description
      (status.objects, status.bytes) = (manifest.packs.count, manifest.bytes)
    }
    // Any of them: this runs on the event loop after each step, and all objects may be lost.
    status.damaged = session.damaged.prefix(Self.maxReportedDamage).sorted { $0.key < $1.key }.map {
      ObjectDamage(object: $0.key.description, error: $0.value)
    }
    let isSettled: Bool =
      session.announced != nil && !session.needsRestorePoint && session.suspects.isEmpty
      && (session.damaged.isEmpty || uploads.step == nil)
    (status.phase, status.detail) = (isSettled ? .current : .pending, "")
    status.keepsGarbage = false
    if let why = session.whyNotOwned {
      (status.phase, status.detail) = (.notOwned, why)
    } else if let why = uploads.failure {
      (status.phase, status.detail) = (.failing, why)
    } else if let why = collection.failure {
      (status.keepsGarbage, status.detail) = (true, "cannot delete old objects: \(why)")
    }
  }
}
