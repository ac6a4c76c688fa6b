import CommitLog
import Jobs
import Mutants
import Raft

/// A replica's time of day, which stamps entries and determines when records expire (rule 44): the `ClusterTime`, or the
/// log's clock on a server that has been the only voter since its start. Times are nanoseconds since 1970.
final class ReplicaClock {
  private let id: NodeID
  private let logClock: @Sendable () -> UInt64
  private let machineClock: @Sendable () -> UInt64
  private var cluster: ClusterTime
  /// Whether this server was the only voter as of the last membership change.
  private var wasOnlyVoter: Bool

  init(of id: NodeID, voters: [NodeID], _ settings: ReplicaSettings) {
    self.id = id
    logClock = settings.log.clock
    machineClock = settings.wallClock ?? settings.log.clock
    // A voter's clock counts for three heartbeat intervals after its last reply.
    cluster = ClusterTime(lifetime: 3 * settings.raft.heartbeatInterval)
    wasOnlyVoter = voters == [id]
  }

  /// Nil while the time is unknown.
  func time(at now: Instant, voters: @autoclosure () -> [NodeID]) -> UInt64? {
    if Mutant.stampsByOwnClock.isOn { return machineClock() }
    return cluster.time(at: now) ?? (isOnly(among: voters()) ? logClock() : nil)
  }

  /// As in `ClusterTime`.
  var uncertainty: UInt64 { cluster.uncertainty }

  /// By how many nanoseconds a new log time may be too early. The log's clock stays behind when a slow machine clock is
  /// corrected.
  var uncertaintyOfStamps: UInt64 {
    guard cluster.distance == nil else { return cluster.uncertainty }
    let (machine, log): (UInt64, UInt64) = (machineClock(), logClock())
    return machine - min(machine, log)
  }

  /// The time by which the delays of jobs begin and end.
  func jobClock(at now: Instant, voters: @autoclosure () -> [NodeID]) -> JobClock {
    if !Mutant.stampsByOwnClock.isOn, !Mutant.delaysBeginByClusterTime.isOn,
      let bounds = cluster.jobClock(at: now)
    {
      return bounds
    }
    let time: UInt64? = time(at: now, voters: voters())
    return JobClock(earliest: time ?? 0, latest: time ?? JobClock.unbounded)
  }

  /// If this server was the only voter, the cluster time continues from the log's clock.
  func votersChanged(to voters: [NodeID], at now: Instant) {
    defer { wasOnlyVoter = isOnly(among: voters) }
    guard wasOnlyVoter, !isOnly(among: voters), cluster.distance == nil else { return }
    cluster.follow(logClock(), at: now)
  }

  /// The value of `Packet.clock`.
  func stamp(for message: Message, voters: @autoclosure () -> [NodeID], at now: Instant) -> UInt64 {
    switch message {
    case .voteResponse, .heartbeatResponse: machineClock()
    case .heartbeat: time(at: now, voters: voters()) ?? 0
    default: 0
    }
  }

  /// Records the clock that a server sent with its reply, and this server's own clock.
  func note(_ clock: UInt64, of node: NodeID, voters: [NodeID], at now: Instant) {
    // The only voter records no clocks. Otherwise, the cluster time would jump ahead whenever its wall clock does.
    guard clock > 0, voters.count > 1 else { return }
    cluster.note(machineClock(), of: id, voters: voters, at: now)
    if voters.contains(node) { cluster.note(clock, of: node, voters: voters, at: now) }
  }

  /// Adopts the time in the leader's heartbeat, if it has one.
  func follow(_ heartbeat: Packet, at now: Instant) {
    guard heartbeat.clock > 0 else { return }
    cluster.follow(heartbeat.clock, uncertainty: heartbeat.clockUncertainty, at: now)
  }

  private func isOnly(among voters: [NodeID]) -> Bool { voters.count == 1 && voters[0] == id }
}
