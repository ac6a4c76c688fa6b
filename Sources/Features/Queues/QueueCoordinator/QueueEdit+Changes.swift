import ClusterProtocol
import Jobs
import LogState
import Raft
import Replication

/// Retries, redrives, discards and purges.
extension QueueEdit {
  /// Returns whether the change is complete. If not, it keeps the candidates that must wait for a scan.
  mutating func apply(_ change: inout JobChangeStep, _ write: inout QueueWrite)
    throws(CommandRefusal) -> Bool
  {
    let index: QueueIndex = queue.index
    var unsure: [JobChangeStep.Candidate] = []
    if case .purge(_, let end) = change.kind {
      // No last note will tell a new leader that they were duplicates.
      guard end <= index.judgedEnd, change.isDryRun || removeDuplicates() else { return false }
      unsure = change.candidates.filter { index.awaitingNotes.contains($0.offset) }
    }
    let chosen: [JobChangeStep.Candidate] = choose(for: change)
    if !change.isDryRun { try apply(change.kind, to: chosen, &write) }
    change.count += chosen.count
    change.candidates = unsure
    return unsure.isEmpty
  }

  /// Has a job come now that waits for its next attempt. Returns whether it has waited.
  /// - Parameter error: that of its note, which the index knows only for the last job of a schedule.
  @discardableResult mutating func makeDue(_ offset: UInt64, error: String? = nil) -> Bool {
    guard let retry = queue.index.retries[offset], retry.due > clock.earliest else { return false }
    queue.index.remove(retry)
    putBack(
      retry.job, error ?? retry.error,
      mark: retry.isSuspect ? .suspect : retry.runsAlone ? .runsAlone : .none)
    return true
  }

  private func choose(for change: JobChangeStep) -> [JobChangeStep.Candidate] {
    let index: QueueIndex = queue.index
    let receipts: [UInt64: UInt64] = leaseReceipts(among: change.candidates.map(\.offset))
    let duplicates: Set<UInt64> = Set(index.duplicates.map(\.offset))
    return change.candidates.filter { candidate in
      let offset: UInt64 = candidate.offset
      guard offset < index.judgedEnd, !isGone(offset), !duplicates.contains(offset),
        !index.awaitingNotes.contains(offset)
      else { return false }
      let dead: TakenJob? = index.dead[offset]
      let retry: JobRetry? = index.retries[offset]
      let due: UInt64 = retry?.due ?? candidate.job.map { $0.kind == .delayed ? $0.due : 0 } ?? 0
      let waiting: JobChangeStep.Selection = due > clock.earliest ? .delayed : .ready
      let state: JobChangeStep.Selection =
        dead != nil ? .dead : receipts[offset] != nil ? .running : waiting
      let note: UInt64? = (dead ?? retry?.job)?.note?.offset
      let isAsSeen: Bool =
        receipts[offset].map { $0 < change.seen.receipt } ?? note.map { $0 < change.seen.notes }
        ?? true
      return switch change.kind {
      case .retry: isAsSeen && state == .delayed && candidate.note == note
      case .redrive, .discard:
        isAsSeen && state == .dead && (candidate.note == nil || candidate.note == note)
      case .purge(.all, _): true
      case .purge(.ready, _): isAsSeen && state == .ready && due <= change.seen.time
      case .purge(.delayed, _): state == .delayed && retry == nil
      case .purge(.retrying, _): isAsSeen && retry != nil
      case .purge(let wanted, _): isAsSeen && state == wanted
      }
    }
  }

  /// The receipts of the running jobs' leases, by offset. May have others between these offsets, too.
  private func leaseReceipts(among offsets: [UInt64]) -> [UInt64: UInt64] {
    guard let first = offsets.min(), let last = offsets.max() else { return [:] }
    var receipts: [UInt64: UInt64] = [:]
    for worker in state.workers {
      for job in worker.held(in: first..<max(last, last &+ 1)) {
        receipts[job.place.offset] = worker.receipt
      }
    }
    return receipts
  }

  private mutating func apply(
    _ kind: JobChangeStep.Kind, to chosen: [JobChangeStep.Candidate], _ write: inout QueueWrite
  )
    throws(CommandRefusal)
  {
    guard chosen.isEmpty || write.admit(space(for: kind, of: chosen)) else { throw .diskFull }
    if case .purge = kind {
      for job in takeOut(chosen.compactMap(\.job)) {
        remove(job)
        queue.index.ids.remove(job.id, of: job.place.offset)
      }
      return
    }
    for candidate in chosen {
      if kind != .retry {
        redrive(candidate.offset, discards: kind == .discard, write.builder)
      } else if candidate.note != nil {
        makeDue(candidate.offset, error: candidate.error)
        flushIfLarge(to: &write.builder)
      } else if let job = candidate.job {
        queue.index.schedule.withdraw(job)
        putBack(TakenJob(job.place, id: job.id))
      }
    }
  }

  private func space(for kind: JobChangeStep.Kind, of jobs: [JobChangeStep.Candidate])
    -> SpaceRequest
  {
    let notes: UInt64 = Self.noteBytes * UInt64(jobs.count)
    var runs: Int { 1 + zip(jobs, jobs.dropFirst()).count { $0.offset + 1 != $1.offset } }
    return switch kind {
    case .purge: .removal(runs: runs)
    case .discard: .removal(runs: runs, bytes: notes)
    case .redrive: SpaceRequest(.advance, bytes: notes)
    case .retry:
      SpaceRequest(.advance, bytes: jobs.reduce(notes) { $0 + UInt64($1.error.utf8.count) })
    }
  }

  private mutating func redrive(_ offset: UInt64, discards: Bool, _ builder: borrowing EntryBuilder)
  {
    guard var job = queue.index.dead[offset] else { return }
    queue.index.dead[offset] = nil
    guard !discards else { return end(job, as: .discarded, freesID: false, builder) }
    job.attempts = 0
    putBack(job)
  }
}
