package import Raft

/// The cluster time: the time of day that all servers of a Raft group use. It is never later than the clocks of a
/// majority of voters, so that one wrong clock can neither stamp entries with a future time nor expire records early
/// (rule 44).
///
/// The leader computes the time from the clocks in the voters' replies, and sends it with its heartbeats. Each clock is
/// stored as its difference from this server's monotonic clock, so that time advances between replies.
package struct ClusterTime: Sendable {
  private struct Reading {
    var node: NodeID
    var distance: Int64
    var heard: Instant
  }

  /// How long the clock in a voter's reply is used, in nanoseconds. The voter may correct its clock after the reply.
  private let lifetime: UInt64
  /// In ascending order of `distance`.
  private var readings: [Reading] = []
  /// The cluster time minus this server's monotonic clock, in nanoseconds; nil while the cluster time is unknown.
  package private(set) var distance: Int64?

  package init(lifetime: UInt64 = 150_000_000) { self.lifetime = lifetime }

  /// The cluster time in nanoseconds since 1970; nil while it is unknown.
  package func time(at now: Instant) -> UInt64? {
    distance.map { distance in
      // Avoids an overflow if a clock shows the latest possible time.
      let (time, isBeyond) = Int64(clamping: now.nanoseconds).addingReportingOverflow(distance)
      return isBeyond ? UInt64(Int64.max) : UInt64(clamping: time)
    }
  }

  private static func distance(_ clock: UInt64, _ now: Instant) -> Int64 {
    Int64(clamping: clock) - Int64(clamping: now.nanoseconds)
  }

  /// Adopts the cluster time that the leader has sent. Forgets the voters' clocks from the time when this server was the
  /// leader, because they may have been corrected since.
  package mutating func follow(_ time: UInt64, at now: Instant) {
    readings = []
    distance = Self.distance(time, now)
  }

  /// Records the clock of `node`, and sets the cluster time to the latest time that a majority of `voters` has reached.
  /// If some voters' clocks are missing, changes the cluster time only if the known clocks prove it wrong.
  package mutating func note(
    _ clock: UInt64, of node: NodeID, voters: [NodeID], at now: Instant
  ) {
    readings.removeAll {
      $0.node == node || !voters.contains($0.node) || now.since($0.heard) > lifetime
    }
    let reading: Reading = Reading(node: node, distance: Self.distance(clock, now), heard: now)
    let place: Int? = readings.firstIndex { $0.distance > reading.distance }
    readings.insert(reading, at: place ?? readings.count)
    let quorum = voters.count / 2 + 1
    guard readings.count >= quorum else { return }
    let reached: Int64 = readings[readings.count - quorum].distance
    distance = min(max(distance ?? reached, reached), readings[quorum - 1].distance)
  }
}
