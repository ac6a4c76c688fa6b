import LogState
import Raft
import CommitLog
import Protobuf

extension Replica {
  /// Appends a control entry (one without client records) to the leader's log.
  func propose(_ kind: FrameKind, _ body: some ProtobufMessage) {
    submit(control(kind, body.serialized()))
  }

  func writeNoOperation(index: UInt64, term: UInt64, _ ticket: UInt64) {
    let batch = control(.noOperation, [])
    require(batch.firstIndex == index, "the no-op's index is not \(index)")
    outgoing = batch
    pump()
    outgoing = nil
    diskQueue.jobs.append(.write(batch, ticket: ticket, mark: committedIndex))
  }

  /// Creates a batch with one control entry, and applies the entry to `latest`, the state at the log's end.
  func control(_ kind: FrameKind, _ body: [UInt8]) -> FrameBatch {
    require(supports(kind), "not all members support entries of kind \(kind.rawValue)")
    var tail = latest.tail
    tail.commitMark = committedIndex
    let batch = FrameBatch(capacity: FrameHeader.size + body.count)
    batch.append(kind, body, behind: tail, term: core.hard.term, clock: time(at: now) ?? 0)
    extend([PendingEntry(header: batch.last, body: body)])
    return batch
  }

  /// Sends entries to the followers while this server writes them to its own disk (Ongaro's thesis, section 10.2.1).
  func submit(_ batch: FrameBatch, memberships: [StoredMembership] = []) {
    guard !batch.isEmpty else { return }
    outgoing = batch
    perform(
      core.handle(
        .proposed(count: UInt64(batch.frames), memberships: memberships), at: now))
    pump()
    outgoing = nil
    // Rule 31: losing the only voter's change must count as damage. After a torn write, it would lead alone again.
    let mark = core.changeByOnlyVoter ?? committedIndex
    diskQueue.jobs.append(.write(batch, ticket: core.lastTicket, mark: mark))
  }

  // MARK: Committing

  /// How long entries may wait for a majority before the leader reports that writes have stopped, in nanoseconds.
  private static var commitTimeout: UInt64 { 5_000_000_000 }

  /// Whether this leader has uncommitted entries and its commit index has not advanced for `commitTimeout`. Voters with
  /// full disks, for example, still reply to the leader but store nothing.
  package var isCommitStalled: Bool {
    commitWait.map { now.since($0.since) >= Self.commitTimeout } ?? false
  }

  func checkCommits() {
    guard core.role == .leader, core.commit < core.log.lastIndex else { return commitWait = nil }
    if commitWait?.index != core.commit { commitWait = (core.commit, now) }
  }

  // MARK: Sending

  /// Sends followers as many entries as flow control allows: from the batch that is about to be written, or from disk.
  /// Entries whose disk write is in progress are sent later.
  func pump() {
    while !toPump.isEmpty {
      let node = toPump.removeLast()
      diskReads = 0
      while diskReads < Self.maxDiskReads, pump(to: node) {}
    }
  }

  /// Maximum AppendEntries messages that are read from disk for one follower at a time; its replies trigger the next
  /// ones. Reading more would delay heartbeats, and followers would start an election.
  private static var maxDiskReads: Int { 2 }

  /// Sends the next AppendEntries message, if any. Returns whether there may be more to send.
  private func pump(to node: NodeID) -> Bool {
    let (plan, actions) = core.appendPlan(to: node)
    perform(actions)
    guard let plan else { return false }
    guard let frames = frames(for: plan) else { return false }
    guard let request = core.appendRequest(plan, through: frames.last) else { return false }
    effects.append(.send(Packet(.append(request), frames: frames.bytes), to: node))
    clusterSpace.sent(frames.bytes.count, to: node)
    let event = Event.sent(plan, through: frames.last, bytes: frames.bytes.count)
    for action in core.handle(event, at: now) {
      guard case .replicate = action else {
        perform([action])
        continue
      }
    }
    return true
  }

  private func frames(for plan: AppendPlan) -> (bytes: [UInt8], last: UInt64)? {
    guard plan.last >= plan.first else { return ([], plan.previous.index) }
    // Rule 31: no other server gets the only voter's change while this one could still lose it unnoticed.
    if let change = core.changeByOnlyVoter, engine.savedCommitMark < change { return nil }
    guard maySend(to: plan.to) else {
      // An empty probe still finds how far the follower's log matches, so that it can apply and clean what it has.
      return core.isProbing(plan.to) ? ([], plan.previous.index) : nil
    }
    if let outgoing, let first = outgoing.firstIndex, plan.first >= first {
      let last = outgoing.lastIndex(from: plan.first, maxBytes: settings.appendBytes)
      let indexes = plan.first...last
      let bytes = outgoingCopies[indexes] ?? outgoing.copy(from: plan.first, through: last)
      outgoingCopies[indexes] = bytes
      return (bytes, last)
    }
    let end = min(plan.last, core.durable)
    // Entries that are not durable yet cannot be read. They are sent after the write.
    guard plan.first <= end else { return nil }
    do throws(CommitLogError) {
      diskReads += 1
      let found = try engine.frames(
        from: plan.first, through: end, maxBytes: settings.appendBytes)
      guard let last = found.headers.last?.index else { return nil }
      return (found.bytes, last)
    } catch {
      effects.append(.damaged(error))
      return nil
    }
  }
}
