import ClusterProtocol
import LogState
import Mutants
import Raft
package import CommitLog
package import Protobuf

extension Replica {
  /// Appends a control entry (one without client records) to the leader's log.
  package func propose(_ kind: FrameKind, _ body: some ProtobufMessage) {
    submit(control(kind, body.serialized()))
  }

  func writeNoOperation(index: UInt64, term: UInt64, _ ticket: UInt64) {
    idleClock = IdleClock(electedAt: now)
    stampWatch = StampWatch(isElected: true)
    // Raft ignores the kind of this entry, and never withdraws it. So all that this leader writes has the floor.
    let batch: FrameBatch =
      latest.featureLevel < settings.floor && !Mutant.leadsBelowFloor.isOn
      ? control(.level, LevelEntry(settings.floor).serialized()) : control(.noOperation, [])
    require(batch.firstIndex == index, "the no-op's index is not \(index)")
    sender.offer(batch)
    pump()
    sender.offer(nil)
    diskQueue.add(.write(batch, ticket: ticket, mark: committedIndex))
  }

  /// Creates a batch with one control entry, and applies the entry to `latest`, the state at the log's end.
  func control(_ kind: FrameKind, _ body: [UInt8]) -> FrameBatch {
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
    sender.offer(batch)
    perform(
      core.handle(
        .proposed(count: UInt64(batch.frames), memberships: memberships), at: now))
    pump()
    sender.offer(nil)
    if let pace, pace.wantsEntry { pace.sent(core.log.lastIndex, at: now) }
    // Rule 31: losing the only voter's change must count as damage. After a torn write, it would lead alone again.
    let mark = core.changeByOnlyVoter ?? committedIndex
    diskQueue.add(.write(batch, ticket: core.lastTicket, mark: mark))
  }

  /// As in `CommitWatch`.
  package var isCommitStalled: Bool { commitWatch.isStalled(at: now) }

  // MARK: Sending

  /// Sends followers as many entries as flow control allows: from the batch that is about to be written, or from disk.
  /// Entries whose disk write is in progress are sent later.
  func pump() {
    while let node = sender.nextFollower() {
      while sender.mayContinue, pump(to: node) {}
    }
  }

  /// Sends the next AppendEntries message, if any. Returns whether there may be more to send.
  private func pump(to node: NodeID) -> Bool {
    let (plan, actions) = core.appendPlan(to: node)
    guard let plan else {
      perform(actions)
      return false
    }
    guard let frames = frames(for: plan) else { return false }
    guard let request = core.appendRequest(plan, through: frames.last) else { return false }
    effects.append(.send(Packet(.append(request), frames: frames.bytes), to: node))
    space.cluster.sent(frames.bytes.count, to: node)
    let event = Event.sent(plan, through: frames.last, bytes: frames.bytes.count)
    // The only action that can follow is `replicate`.
    return !core.handle(event, at: now).isEmpty
  }

  private func frames(for plan: AppendPlan) -> EntrySender.Frames? {
    guard plan.last >= plan.first else { return EntrySender.Frames(last: plan.previous.index) }
    // Rule 31: no other server gets the only voter's change while this one could still lose it unnoticed.
    if let change = core.changeByOnlyVoter, engine.savedCommitMark < change { return nil }
    guard maySend(to: plan.to) else {
      // An empty probe still finds how far the follower's log matches, so that it can apply and clean what it has.
      return core.isProbing(plan.to) ? EntrySender.Frames(last: plan.previous.index) : nil
    }
    do throws(CommitLogError) {
      return try sender.frames(plan.first...plan.last, for: plan.to, durable: core.durable, engine)
      {
        let read: EntryRead = .init(
          indexes: $0, maxBytes: $1, term: core.hard.term, follower: plan.to)
        effects.append(.readEntries(read))
      }
    } catch {
      effects.append(.damaged(error))
      return nil
    }
  }
}
