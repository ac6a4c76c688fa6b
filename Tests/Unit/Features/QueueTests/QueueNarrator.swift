import ClusterProtocol
import CommitLog
import QueueCoordinator
import Jobs
import LogState
import Protobuf
import Raft
import Replication
import TestReplicas

/// Words the entries that a leader writes for queues, and its answers. Times are relative to the true present.
final class QueueNarrator {
  /// By the name of the queue, a space, and the offset.
  private(set) var jobs: [String: WaitingJob] = [:]
  /// The offsets of an id's newest last note, and of its job.
  private(set) var lastNotes: [JobID: (note: UInt64, job: UInt64)] = [:]
  /// The offset of each job's newest note, by the job's offset.
  private(set) var notes: [UInt64: UInt64] = [:]
  private unowned let group: Group
  private var lines: [String] = []

  init(_ group: Group) {
    self.group = group
    group.onWrite = { [unowned self] node, frames in
      guard node.core.role == .leader else { return }
      for place in 0..<frames.frames { narrate(frames, place, on: node) }
    }
  }

  var trueTime: UInt64 { group.steadyClocks[0].now }

  func takeLines() -> [String] { exchange(&lines, with: []) }

  func text(of outcome: CommandOutcome) -> String {
    if case .outputs(let refused)? = outcome.answer(as: JobRefusal.self) {
      return refused.map {
        "outputs of \($0.offset) " + ($0.fullQueue.map { "wait for \($0)" } ?? "are refused")
      }
      .joined(separator: ", ")
    }
    switch outcome.answer(as: QueueOutcome.self) {
    case .work(let grant)?:
      let jobs = grant.jobs.map { "\($0.place.offset) (attempt \($0.attempts + 1))" }
      let parts = [
        list("gets", jobs), list("not accepted", grant.notAccepted), list("dead", grant.died),
        grant.hasLeaseEnded ? "lease has ended" : nil, grant.lacksRoom ? "no room for notes" : nil,
      ].compactMap { $0 }
      return parts.isEmpty ? "no jobs" : parts.joined(separator: "; ")
    case .counts(let counts)?: return Self.text(of: counts)
    case .samples(let all)?:
      return all.map { $0.map(Self.text) ?? "no queue" }.joined(separator: "; ")
    case .found(let jobs)?:
      return jobs.first.map { "\($0.state)".prefix { $0 != "(" }.description } ?? "unknown"
    case .changed(let count)?: return "changed \(count)"
    case .moment(let moment)?: return "\(moment)"
    case .schedules(let all)?: return "\(all.count) schedules"
    case nil:
      if let refusal = outcome.answer(as: JobRefusal.self) { return "\(refusal)" }
      return outcome == .refused(.diskFull) ? "disk full" : "ask the next leader"
    }
  }

  private static func text(of counts: QueueCounts) -> String {
    "ready \(counts.ready), delayed \(counts.delayed), running \(counts.running), "
      + "dead \(counts.dead), duplicates \(counts.duplicates)"
      + (counts.isCounting ? ", still counting" : "")
  }

  private func narrate(_ frames: FrameBatch, _ place: Int, on node: Group.Node) {
    let header = frames.header(place)
    let logs = node.latest.logs
    var parts: [String?] = []
    if [.groups, .parts].contains(header.kind),
      let entry = node.states.pending.first(where: { $0.header.index == header.index })
    {
      for change in (try? LogChanges(serialized: entry.body))?.queues ?? [] {
        parts += [
          list("removes jobs", offsets(change.removedJobs)),
          list("removes notes", offsets(change.removedNotes)),
        ]
        parts += change.workers.map { list("\($0.name) holds", $0.held.map(\.place.offset)) }
      }
    }
    frames.namedRecords(place) { part, run in
      guard let log = logs[id: part.log] else { return }
      if log.isNotes { return parts += summary(run.decoded.map(text(ofNote:))) }
      parts.append(list("adds to \(log.name)", Array(part.offsets)))
      for record in StoredRecords(run) {
        let bytes = UInt32(part.bytes(ofRecord: record.offset, size: record.field.count))
        jobs["\(log.name) \(record.offset)"] = log.settings.queue?.job(
          JobHeaders(record.content), at: RecordPlace(offset: record.offset, bytes: bytes))
      }
    }
    let words = parts.compactMap { $0 }
    if !words.isEmpty { lines.append("entry: " + words.joined(separator: "; ")) }
  }

  private func text(ofNote record: Record) -> String {
    guard let note = try? JobNote(serialized: record.value) else { return "a damaged note" }
    notes[note.offset] = record.offset
    if note.isLast {
      lastNotes[JobID(low: note.idLow, high: note.idHigh)] = (record.offset, note.offset)
    }
    let seconds = ((Double(note.until) - Double(trueTime)) / 1e8).rounded() / 10 + 0
    let detail =
      note.isLast
      ? note.freesID ? "id is free" : "id is blocked for \(seconds)s"
      : "\(note.attempts) failed" + (note.fate == .dead ? "" : ", due in \(seconds)s")
    return "note \(record.offset): job \(note.offset) \(note.fate), \(detail)"
      + (note.isSuspect ? ", suspect" : note.runsAlone ? ", alone" : "")
  }

  private func summary(_ items: [String]) -> [String] {
    items.count <= 4 ? items : [items[0], "\(items.count - 1) more notes"]
  }

  private func offsets(_ vector: [UInt8]) -> [UInt64] {
    DeletionVector(encoded: vector)?.runs().flatMap(\.offsets) ?? []
  }

  /// Nil without items.
  private func list(_ title: String, _ items: [some CustomStringConvertible]) -> String? {
    guard let first = items.first, let last = items.last else { return nil }
    return items.count > 4
      ? "\(title) \(first) to \(last)"
      : title + " " + items.map(\.description).joined(separator: ", ")
  }
}
