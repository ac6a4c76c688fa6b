import ClusterProtocol
import Maintenance
import ReplicaAccess
import LogState
import Synchronization
package import CommitLog
import GRPCWire
import NIOCore
import Protobuf
import Replication

/// Replaces damaged log entries with copies from other servers: a committed entry has the same bytes on every server
/// (docs/internals/raft-rules.md, rule 31; Alagappan et al., "Protocol-aware recovery for consensus-based storage", 2018). Never
/// shortens the log, as this server could then help to elect a leader that lacks committed entries.
struct FaultRepair: Sendable {
  /// The ids of cluster and log, which each request to another server contains.
  let identity: LogIdentity
  let questions: PeerClient

  /// Pause between two rounds of requests to all servers.
  private static let pause = Duration.seconds(1)

  /// Result of `skip`, which prepares the log to go on without damaged entries that the cluster no longer needs.
  enum SkipResult {
    /// Some segments with damaged entries were deleted. Others may still be damaged.
    case checkAgain
    case repaired
    /// The log can skip the entries only with the replicated state of another server, and none can send it now.
    case unavailable
  }

  /// Repairs the log. Returns when the log has all entries that the cluster still needs, or when entries from another
  /// server do not fit. Until then, tries again every second.
  /// - Parameters:
  ///   - faults: returns the damaged places that are left.
  ///   - peers: returns the addresses of the servers to ask, in this order.
  ///   - repair: writes copies over damaged entries; returns how many it has replaced.
  ///   - skip: called if the cluster has removed or packed all damaged entries. Those up to `index` have no live records.
  ///     Also gets the last damaged place.
  ///   - waiting: called after each round in which no server had the missing entries.
  func run(
    faults: () async throws -> [SegmentFault], peers: () -> [PeerAddress],
    repair: (SegmentFault, StoredFrames) async throws -> Int,
    skip: (_ index: UInt64, SegmentFault) async throws -> SkipResult,
    waiting: (SegmentFault) -> Void = { _ in }
  ) async throws -> RepairOutcome {
    var count = 0
    var removed: UInt64?
    var tried: SegmentFault?
    while true {
      try Task.checkCancellation()
      let faults = try await faults()
      guard let last = faults.last else {
        return removed.map { .removed(through: $0) } ?? .repaired(entries: count)
      }
      switch await ask(for: faults, from: peers()) {
      case .frames(let frames, let fault):
        let written = try await repair(fault, frames)
        guard written > 0, fault != tried else { return .doesNotFit(fault) }
        tried = fault
        count += written
        continue
      case .removed(let index, let dead):
        removed = index
        switch try await skip(dead, last) {
        case .checkAgain: continue
        case .repaired: return .removed(through: index)
        case .unavailable: waiting(last)
        }
      case .unavailable(let fault): waiting(fault)
      }
      try await Task.sleep(for: Self.pause)
    }
  }

  /// Result of asking all servers for the damaged entries.
  private enum Answer {
    /// Copies of the damaged entries at this place, or of the first of them.
    case frames(StoredFrames, SegmentFault)
    /// The cluster has removed all entries up to this index from its log, including all damaged ones. It has
    /// packed those after `dead`.
    case removed(through: UInt64, dead: UInt64)
    /// The cluster still needs the entries at this place, but no server that responded has them.
    case unavailable(SegmentFault)
  }

  private func ask(for faults: [SegmentFault], from peers: [PeerAddress]) async -> Answer {
    var (removed, dead): (UInt64, UInt64) = (0, 0)
    for fault in faults {
      for peer in peers {
        guard let response = await fetch(fault, from: peer) else { continue }
        if let frames = try? StoredFrames(checking: response.frames[...]),
          frames.headers.first?.index == fault.index
        {
          return .frames(frames, fault)
        }
        dead = max(dead, response.startIndex)
        removed = max(removed, dead, response.packedIndex)
      }
    }
    if let missing = faults.first(where: { $0.index > removed }) { return .unavailable(missing) }
    return .removed(through: removed, dead: dead)
  }

  private func fetch(_ fault: SegmentFault, from peer: PeerAddress) async -> FetchResponse? {
    var request = FetchRequest()
    request.clusterID = "\(identity.clusterID)"
    request.logID = "\(identity.logInstanceID)"
    request.index = fault.index
    request.endIndex = fault.end?.index ?? 0
    let answer = try? await questions.ask(
      .fetch, request.serialized(), at: peer, timeout: .seconds(5))
    return answer.flatMap { try? FetchResponse(serialized: $0) }
  }
}

/// Result of the repair of a damaged log.
package enum RepairOutcome: Sendable, Equatable {
  /// The damaged entries were replaced with copies. `entries`: how many.
  case repaired(entries: Int)
  /// No copies were needed: the cluster has removed all entries up to this index from its log.
  case removed(through: UInt64)
  /// The copies from another server do not fit in the place of the damaged entries.
  case doesNotFit(SegmentFault)
}

// MARK: - Before the server starts

extension FolderRepairer<LinuxDisk> {
  /// Repairs a data folder that cannot be opened, because acknowledged log entries in it are damaged.
  /// - Parameters:
  ///   - peers: addresses of the other servers.
  ///   - waiting: called after each round in which no server had the missing entries.
  package func run(
    peers: [PeerAddress], _ questions: PeerClient, waiting: (SegmentFault) -> Void
  ) async throws -> RepairOutcome {
    return try await FaultRepair(identity: identity, questions: questions).run(
      faults: { try faults() }, peers: { peers }, repair: { try repair($0, $1) },
      skip: { index, last in
        if try removeSegments(through: index) { return .checkAgain }
        let isInstalled = try await questions.transferState(
          stateRequest(behind: last), from: peers
        ) { (state) throws(CommitLogError) in try goOn(from: state) != .refused }
        return isInstalled ? .repaired : .unavailable
      }, waiting: waiting)
  }
}

// MARK: - While the server runs

extension ReplicaRunner {
  /// Repairs damage that a read has found. Without other members, raises the alarm CORRUPTION instead. Any thread.
  package func noteDamage(_ error: CommitLogError) {
    guard let file = error.damagedSegment else { return }
    eventLoop.execute { [self] in
      guard !isStopping, !damagedFiles.isRepairing(file) else { return }
      guard replica.latest.members.count > 1 else {
        damagedFiles.cannotRepair(file)
        return publish()
      }
      notice(.damaged(error))
      let task = Task { [self] in
        // Errors are ignored, because the next read of the damaged entries starts another repair.
        let outcome = try? await repair(file)
        if let outcome, outcome != .repaired(entries: 0) { notice(.repaired(file, outcome)) }
        eventLoop.execute { [self] in
          damagedFiles.repairEnded(file, hasOutcome: outcome != nil)
        }
      }
      damagedFiles.repairBegan(file, task)
    }
  }

  private func repair(_ file: String) async throws -> RepairOutcome {
    return try await FaultRepair(identity: identity, questions: questions).run(
      faults: {
        let applied = status.appliedIndex
        return try await attempt(on: maintenanceThread) { (disk) throws(CommitLogError) in
          disk.engine.noteCommitted(applied)
          return try disk.engine.faults(inFile: file)
        }.get()
      },
      peers: peers,
      repair: { fault, frames in
        try await attempt(on: maintenanceThread) { (disk) throws(CommitLogError) in
          try disk.engine.repair(fault, frames)
        }.get()
      },
      skip: { dead, last in
        guard try await storeState(after: last) else { return .unavailable }
        guard last.index > dead else { return .repaired }
        eventLoop.execute { [self] in
          replica.maintenance.replaceByPack(last.index, at: replica.now)
          endTurnSoon()
        }
        return .repaired
      })
  }

  /// Addresses of the other members, the leader first.
  private func peers() -> [PeerAddress] {
    let status = status
    let others = status.members.filter { $0.id != id }
    return (others.filter { $0.id == status.leader } + others.filter { $0.id != status.leader })
      .compactMap { PeerAddress($0.address) }
  }

  /// Gets the replicated state at the end of the segment with `fault` from another server, and stores it: without it,
  /// retention cannot remove the segment. Returns false if no server can send it now.
  private func storeState(after fault: SegmentFault) async throws -> Bool {
    let request = try await attempt(on: maintenanceThread) {
      $0.checkpointer.stateRequest(behind: fault.index)
    }
    .get()
    guard let request else { return true }
    return try await questions.transferState(request, from: peers()) {
      (state) throws(CommitLogError) in
      try await attempt(on: maintenanceThread) { (disk) throws(CommitLogError) in
        try disk.checkpointer.keep(state)
      }
      .get()
    }
  }

  /// Runs `body`, which may wait for the disk, on `thread`. Fails with `closed` if this server is stopping.
  func attempt<Value: Sendable>(
    on thread: DiskThread,
    _ body: @escaping @Sendable (ReplicaDisk<LinuxDisk>) throws(CommitLogError) -> Value
  ) async -> Result<Value, CommitLogError> {
    awaitedJobs.add(1, ordering: .relaxed)
    defer { awaitedJobs.subtract(1, ordering: .relaxed) }
    return await withCheckedContinuation { continuation in
      eventLoop.execute { [self] in
        guard !isStopping else { return continuation.resume(returning: .failure(.closed)) }
        thread.run { [disk = replica.disk] in
          continuation.resume(
            returning: Result { () throws(CommitLogError) in try body(disk) })
        }
      }
    }
  }

  /// Returns committed entries to a server with a damaged log.
  func frames(_ request: FetchRequest) async -> Result<FetchResponse, Status> {
    let status = status
    let last = status.appliedIndex
    let isHere =
      request.clusterID == "\(identity.clusterID)" && request.logID == "\(identity.logInstanceID)"
      && request.index >= 1 && request.index <= last
    let end = request.endIndex == 0 ? last : min(last, request.endIndex - 1)
    do throws(CommitLogError) {
      var response = FetchResponse()
      response.startIndex = status.start.index
      // The other server may give up its own copy of these entries.
      if log.engine.packFaults.isEmpty {
        response.packedIndex = min(log.engine.lastPacked, log.engine.firstIndex - 1)
      }
      if isHere {
        response.frames = try await attempt(on: readerThread) { (disk) throws(CommitLogError) in
          try disk.engine.frames(
            from: request.index, through: max(request.index, end), maxBytes: 1 << 20
          ).bytes.withUnsafeBytes { [UInt8]($0) }
        }.get()
      }
      guard
        !response.frames.isEmpty
          || isHere && request.index <= max(response.startIndex, response.packedIndex)
      else {
        return .failure(
          Status(
            .notFound, "this server has no committed entry \(request.index) of the requested log"))
      }
      return .success(response)
    } catch {
      noteDamage(error)
      return .failure(Status(.dataLoss, "\(error)"))
    }
  }
}
