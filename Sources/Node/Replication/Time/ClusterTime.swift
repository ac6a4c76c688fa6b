package import Jobs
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
  /// By how many nanoseconds the true time may be later, if a majority of the clocks is right. It is large only if no server
  /// knew the time at its start, and the clocks that were heard since disagree.
  package private(set) var uncertainty: UInt64 = 0
  /// Whether a clock shows a third time, apart from both ends of the uncertainty.
  private var isAmbiguous: Bool = false

  package init(lifetime: UInt64 = 150_000_000) { self.lifetime = lifetime }

  /// The cluster time in nanoseconds since 1970; nil while it is unknown.
  package func time(at now: Instant) -> UInt64? {
    distance.map { distance in
      // Avoids an overflow if a clock shows the latest possible time.
      let (time, isBeyond) = Int64(clamping: now.nanoseconds).addingReportingOverflow(distance)
      return isBeyond ? UInt64(Int64.max) : UInt64(clamping: time)
    }
  }

  /// The bounds of the true time.
  package func jobClock(at now: Instant) -> JobClock? {
    time(at: now).map { time in
      let latest: UInt64 = time + min(uncertainty, JobClock.unbounded)
      return JobClock(earliest: time, latest: isAmbiguous ? JobClock.unbounded : latest)
    }
  }

  private static func distance(_ clock: UInt64, _ now: Instant) -> Int64 {
    Int64(clamping: clock) - Int64(clamping: now.nanoseconds)
  }

  /// Adopts the cluster time that the leader has sent. Forgets the voters' clocks from the time when this server was the
  /// leader, because they may have been corrected since.
  package mutating func follow(_ time: UInt64, uncertainty: UInt64 = 0, at now: Instant) {
    readings = []
    self.uncertainty = uncertainty
    isAmbiguous = false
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
    // Each majority of the clocks has a right one.
    narrow(to: readings[readings.count - quorum..<quorum])
  }

  /// Keeps as much of what is known as fits between the first and the last of these clocks.
  private mutating func narrow(to possible: ArraySlice<Reading>) {
    guard let first = possible.first?.distance, let last = possible.last?.distance else { return }
    let knownLatest: Int128 = distance.map { Int128($0) + Int128(uncertainty) } ?? .max
    let earliest: Int64 = min(max(distance ?? first, first), last)
    let latest: Int128 = min(max(knownLatest, Int128(first)), Int128(last))
    distance = earliest
    uncertainty = UInt64(clamping: latest - Int128(earliest))
    let tolerance = Int128(JobClock.tolerance)
    isAmbiguous = possible.contains {
      Int128($0.distance) > Int128(earliest) + tolerance && Int128($0.distance) < latest - tolerance
    }
  }
}
