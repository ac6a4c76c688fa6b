internal import LogAPI

/// The slots of a member. Decides which records are read and handled next, and what a commit contains.
struct OwnedSlots {
  /// Progress, with exactly the outputs of the records that it passes.
  struct Commit {
    var progress: [GroupProgress] = []
    var outputs: [GroupOutputs] = []
    /// The new committed marks, by incarnation.
    fileprivate var marks: [Int: MemberSlot.Mark] = [:]
    /// The records whose failure or attempt it reports, by slot.
    fileprivate(set) var records: [UInt32: RecordName] = [:]

    /// The record for which a server has refused the commit, if there is one.
    func cause(of error: DistlogError) -> RecordName? {
      for part in outputs {
        if let place = part.logs.firstIndex(where: { error.isAbout(log: $0.name) }) {
          return part.causes[place]
        }
      }
      return records.values.min { $0.offset < $1.offset }
    }
  }

  /// The outputs of a turn that no commit has taken yet.
  private struct Unsent {
    var outputs: GroupOutputs
    /// Where the turn's slots were before it, by incarnation. A commit without these outputs ends there.
    let starts: [Int: MemberSlot.Mark]
  }

  /// Responses that a slot holds: normally, and while other slots are read for idle workers.
  private static let (prefetch, maxPrefetch) = (2, 4)
  /// With 1,024 bytes each, these fit in a request beside the most outputs.
  private static let maxFailuresInCommit = 256

  private let concurrency: Int
  /// Set if a handler gets all records of a turn at once.
  private let batchSize: Int?
  private(set) var slots: [MemberSlot] = []
  /// Number of turns that have not ended, also of slots that are lost.
  private(set) var turns = 0
  /// For each slot's number, whether it is in such a turn.
  private var isBusy = [Bool](repeating: false, count: GroupBatch.maxSlots)
  private var unsent: [Unsent] = []
  /// The positions of a commit with an invalid output, by slot. The records before them are tried alone, to find its cause.
  private var suspects: [UInt32: (end: UInt64, isRedriven: Bool)] = [:]
  private var incarnations = 0
  /// Grows when running turns must end after their current record.
  private(set) var interruptions = 0
  /// No turn begins until the server has `heldSlots`.
  var isReportDue: Bool = false

  init(concurrency: Int, batchSize: Int?) {
    (self.concurrency, self.batchSize) = (concurrency, batchSize)
  }

  /// Drops all uncommitted work of slots that are missing or have a new epoch.
  mutating func adopt(_ states: [GroupSlot]) {
    var former = Dictionary(slots.map { ($0.number, $0) }, uniquingKeysWith: { first, _ in first })
    slots = states.map { state in
      guard var slot = former[state.slot], slot.state.epoch == state.epoch else {
        incarnations += 1
        return MemberSlot(state, incarnation: incarnations)
      }
      if state.release, !slot.state.release { interruptions += 1 }
      former[state.slot] = nil
      slot.state = state
      return slot
    }
    guard !former.isEmpty else { return }
    interruptions += 1
    let lost = Set(former.keys)
    for index in unsent.indices { unsent[index].outputs.remove(slots: lost) }
    unsent.removeAll { $0.outputs.size.records == 0 }
  }

  // MARK: - Reading

  /// The slots to read now. They are read together, which costs a server one scan, unless a slow one leaves workers idle.
  func toRead(before end: MemberSlot.ReadEnd) -> [MemberSlot] {
    let isStocked = slots.contains { $0.isActive && $0.queue.count >= Self.prefetch }
    guard !isStocked || (turns < concurrency && !slots.contains(where: isWaiting)) else {
      // A slot that was taken over or is retried has the oldest records, so it does not wait for the others.
      return slots.filter { $0.hasUnread(before: end) && !$0.wasRead }
    }
    return slots.filter { $0.hasUnread(before: end) && $0.queue.count < Self.maxPrefetch }
  }

  /// - Parameter places: of the slots in the request, by incarnation.
  mutating func receive(_ batch: GroupBatch, places: [Int: Int]) {
    for index in slots.indices {
      guard let place = places[slots[index].incarnation] else { continue }
      slots[index].receive(batch, place: place)
    }
  }

  // MARK: - Handling

  var offersTurn: Bool { nextSlot != nil }

  private func isWaiting(_ slot: MemberSlot) -> Bool {
    slot.hasRecords && !isBusy[Int(slot.number)]
  }

  private func needsTrial(_ slot: MemberSlot) -> Bool {
    guard slot.hasRecords else { return false }
    guard let suspect = suspects[slot.number], suspect.isRedriven == slot.isRedriven else {
      return slot.state.isolated
    }
    return slot.state.isolated || slot.handled.position < suspect.end
  }

  /// The slot with which the next turn begins.
  private var nextSlot: MemberSlot? {
    guard !isReportDue else { return nil }
    if slots.contains(where: { $0.trial != nil || needsTrial($0) }) {
      return slots.first { $0.trial == .granted && isWaiting($0) }
    }
    let size = unsent.reduce(GroupOutputs.Size()) { $0 + $1.outputs.size }
    guard size.fits(in: .commit) else { return nil }
    // A single worker keeps the order of the source, so it does not overtake a slot that waits for a commit.
    if concurrency == 1, slots.contains(where: { $0.hasRecords && $0.credit == 0 }) { return nil }
    return slots.lazy.filter { isWaiting($0) && $0.credit > 0 }.min {
      $0.handled.position < $1.handled.position
    }
  }

  /// One of several workers gets one slot, so that a slow record holds up no other. A single worker gets all.
  mutating func beginTurn() -> GroupTurn? {
    guard let first = nextSlot else { return nil }
    let share = first.queue[0]
    var taken = [first]
    var indices = share.indices.prefix(first.trial == nil ? first.credit : 1)
    if let batchSize, first.trial == nil {
      (taken, indices) = batch(from: first, size: min(batchSize, first.batchLimit))
    } else if concurrency == 1, first.trial == nil {
      taken = slots.filter { isWaiting($0) && $0.queue[0].batch === share.batch }
      indices = Self.merged(taken, in: share.batch)[...]
    }
    if first.trial == nil, taken.contains(where: \.state.lostOwner) {
      hold(indices.map { share.batch.entries[$0].slot })
      guard !isReportDue else { return nil }
    }
    var claims: [UInt32: GroupTurn.Claim] = [:]
    for slot in taken {
      claims[slot.number] = GroupTurn.Claim(state: slot.state, incarnation: slot.incarnation)
      isBusy[Int(slot.number)] = true
    }
    turns += 1
    return GroupTurn(batch: share.batch, indices: indices, claims: claims)
  }

  /// Makes a report due unless the server knows of a turn's records, which the next death would isolate.
  /// - Parameter numbers: the slot of each.
  private mutating func hold(_ numbers: [UInt32]) {
    let counts: [UInt32: Int] = Dictionary(numbers.map { ($0, 1) }, uniquingKeysWith: +)
    isReportDue = slots.contains { slot in
      slot.state.lostOwner && slot.uncommitted + counts[slot.number, default: 0] > slot.held
    }
    for (index, slot) in slots.enumerated() where isReportDue && slot.state.lostOwner {
      // If each record waited for a report, a commit would pass the first, and each worker would die one record further.
      let more: Int = batchSize == nil ? slot.startable : counts[slot.number, default: 0]
      slots[index].held = max(slot.held, slot.uncommitted + more)
    }
  }

  /// The slot of each record that may have begun, and is not committed.
  var heldSlots: [UInt32] {
    slots.flatMap { (slot: MemberSlot) -> Repeated<UInt32> in
      let begun: Int = slot.uncommitted + (isBusy[Int(slot.number)] ? slot.startable : 0)
      return repeatElement(slot.number, count: slot.state.lostOwner ? slot.held : begun)
    }
  }

  /// Fills a batch slot by slot, which leaves the other slots to other workers. Parts of a failed batch stay among themselves.
  private func batch(from first: MemberSlot, size: Int) -> ([MemberSlot], ArraySlice<Int>) {
    let ready: [MemberSlot] = slots.filter {
      isWaiting($0) && $0.credit > 0 && $0.queue[0].batch === first.queue[0].batch
        && $0.batchLimit == first.batchLimit
    }
    var (taken, indices): ([MemberSlot], [Int]) = ([], [])
    for slot in ready.sorted(by: { $0.handled.position < $1.handled.position })
    where indices.count < size {
      taken.append(slot)
      indices += slot.queue[0].indices.prefix(min(slot.shareLimit, size - indices.count))
    }
    return (taken, indices.sorted()[...])
  }

  /// The slots' records in the order of the response, up to the first one for which its slot has no credit.
  private static func merged(_ slots: [MemberSlot], in batch: GroupBatch) -> [Int] {
    var isTaken = [Bool](repeating: false, count: batch.entries.count)
    var end = isTaken.count
    for slot in slots {
      for index in slot.queue[0].indices { isTaken[index] = true }
      end = min(end, slot.queue[0].indices.dropFirst(slot.credit).first ?? end)
    }
    return (0..<end).filter { isTaken[$0] }
  }

  mutating func endTurn(_ turn: GroupTurn, _ report: GroupTurn.Report) {
    if report.keptSlot == nil, !report.keepsAllSlots { turns -= 1 }
    var lost = Set(turn.claims.keys)
    for number in lost where !report.keepsAllSlots {
      isBusy[Int(number)] = number == report.keptSlot
    }
    var counts = [Int](repeating: 0, count: Int(lost.max() ?? 0) + 1)
    var lastUnhandled: [UInt32: UInt64] = [:]
    for number in report.reported..<report.handled {
      let entry: GroupBatch.Entry = turn[number]
      if report.passes(number, in: entry.slot) {
        counts[Int(entry.slot)] += 1
      } else {
        lastUnhandled[entry.slot] = entry.position
      }
    }
    var starts: [Int: MemberSlot.Mark] = [:]
    for index in slots.indices {
      let (number, incarnation) = (slots[index].number, slots[index].incarnation)
      guard turn.claims[number]?.incarnation == incarnation else { continue }
      lost.remove(number)
      starts[incarnation] = slots[index].handled
      slots[index].pass(counts[Int(number)], failure: report.stops[number]?.failure)
      if let size = report.narrowedSize, let last = lastUnhandled[number] {
        slots[index].narrowed = (size, last)
      }
    }
    var outputs = report.outputs
    outputs.remove(slots: lost)
    if outputs.size.records > 0 { unsent.append(Unsent(outputs: outputs, starts: starts)) }
  }

  // MARK: - Committing

  /// Whether somebody waits for the next commit: a reader of the outputs, another member, or a worker.
  var isCommitUrgent: Bool {
    !unsent.isEmpty || nextTrial != nil
      || slots.contains {
        $0.failure != nil || $0.trial == .finished || $0.credit <= MemberSlot.maxUncommitted / 2
          || ($0.state.release && !isBusy[Int($0.number)])
          || ($0.isRedriven && $0.handled.position >= $0.state.redriveEnd)
          || (batchSize != nil && $0.handled.records > $0.committed.records)
      }
  }

  /// The index of the isolated slot whose next record can be announced.
  private var nextTrial: Int? {
    guard turns == 0, slots.allSatisfy({ $0.trial == nil && $0.failure == nil }) else { return nil }
    return slots.indices.filter { needsTrial(slots[$0]) }
      .min { slots[$0].handled.position < slots[$1].handled.position }
  }

  /// Takes as much as fits in a request; nil if there is nothing to commit. The previous commit must have ended.
  mutating func beginCommit(announcesTrial: Bool) -> Commit? {
    // Any commit ends the member's announced attempt.
    guard !slots.contains(where: { $0.trial == .granted && (turns > 0 || $0.isActive) }) else {
      return nil
    }
    var commit = Commit(outputs: takeOutputs())
    let trial = announcesTrial && unsent.isEmpty ? nextTrial : nil
    var failures = 0
    for (index, slot) in slots.enumerated() {
      let limit = unsent.lazy.compactMap { $0.starts[slot.incarnation] }.first
      var progress = slot.progress(to: limit ?? slot.handled)
      if limit == nil, let failure = slot.failure {
        failures += 1
        if failures <= Self.maxFailuresInCommit { failure.write(to: &progress) }
      } else if limit == nil {
        progress.release = slot.state.release && !isBusy[Int(slot.number)]
        progress.attempt = index == trial
      }
      slots[index].sent(progress)
      guard progress != slot.progress(to: slot.committed) else { continue }
      commit.progress.append(progress)
      if progress.attempt || !progress.error.isEmpty {
        commit.records[slot.number] = slots[index].suspect
      }
      commit.marks[slot.incarnation] = limit ?? slot.handled
    }
    return commit.progress.isEmpty ? nil : commit
  }

  private mutating func takeOutputs() -> [GroupOutputs] {
    var size = GroupOutputs.Size()
    let taken = unsent.prefix {
      size = size + $0.outputs.size
      return size.fits(in: .commit)
    }
    unsent.removeFirst(taken.count)
    return taken.map(\.outputs)
  }

  /// Handles a commit with an invalid output. If only one record can be its cause, counts that as failed and returns
  /// true. Otherwise all uncommitted work must be dropped.
  mutating func refused(_ commit: Commit, because error: String) -> Bool {
    guard let index = slots.firstIndex(where: { $0.trial == .finished }) else {
      for slot in slots {
        if let mark = commit.marks[slot.incarnation] {
          suspects[slot.number] = (mark.position, slot.isRedriven)
        }
      }
      return false
    }
    suspects = [:]
    slots[index].failTrial(error)
    return true
  }

  func hasAllSlots(of commit: Commit) -> Bool {
    slots.count(where: { commit.marks[$0.incarnation] != nil }) == commit.marks.count
  }

  mutating func stored(_ commit: Commit) {
    for index in slots.indices {
      if let mark = commit.marks[slots[index].incarnation] { slots[index].stored(upTo: mark) }
    }
    slots.removeAll(where: \.isClosing)
  }
}
