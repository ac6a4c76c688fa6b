/// What is wrong with a server, and so what it is fit for (rule 60). Each decision about a server asks `obstacle`.
package struct Fitness: Equatable, Sendable {
  package enum Duty: Sendable {
    /// To store new records now.
    case storeRecords
    /// To count in a majority, when a voter is removed, added or stopped.
    case acknowledge
    /// To be chosen as the next leader.
    case lead
    /// To start an election. This asks less than `lead`: no other server may be able to win.
    case campaign
    case serveReads
    /// To be ready, so that load balancers send it clients, and a rolling restart goes on.
    case takeClients
  }

  /// In the order in which they are reported. Servers send them as bits, so the raw values never change.
  package enum Condition: UInt32, CaseIterable, Sendable {
    /// It was removed, or the cluster's leader cannot reach it.
    case notMember = 0
    case diskFailed = 1
    case diskHangs = 2
    /// The cluster has acknowledged records that its disk is unable to store.
    case stale = 3
    case stopping = 4
    /// It has not answered this leader within an election timeout.
    case silent = 5
    /// It lacks old records (rule 48).
    case incomplete = 6
    /// It gets a snapshot, or lacks records from before its start.
    case catchingUp = 7
    /// Its log may have lost its end (rule 32).
    case inDoubt = 8
    /// It has no free space for records. Servers derive this from each other's space reports and alarms, which earlier
    /// versions send too. The bit is never sent, because those versions do not know `counted`.
    case full = 9
    /// Its cluster's feature level is below the lowest that its version writes.
    case belowFloor = 10

    package func prevents(_ duty: Duty) -> Bool {
      switch self {
      case .notMember: true
      case .diskFailed, .diskHangs: duty != .serveReads
      case .stopping: duty != .serveReads && duty != .storeRecords
      case .stale: duty == .serveReads || duty == .takeClients
      case .silent, .full: duty == .storeRecords || duty == .acknowledge || duty == .lead
      case .incomplete: duty == .acknowledge || duty == .lead
      case .catchingUp: duty == .acknowledge || duty == .lead || duty == .takeClients
      case .inDoubt: duty == .lead
      case .belowFloor: duty == .takeClients
      }
    }

    /// Completes a sentence that begins with the server's name.
    package var text: String {
      switch self {
      case .notMember: "is not a member, or cut off from the leader"
      case .diskFailed: "cannot write to its disk"
      case .diskHangs: "waits for a disk that hangs"
      case .stale: "lacks acknowledged records, which its disk does not store"
      case .stopping: "is stopping"
      case .silent: "does not answer the leader"
      case .incomplete: "still fetches old records"
      case .catchingUp: "is catching up with the leader"
      case .inDoubt: "is confirming its log after a crash"
      case .full: "has a full disk"
      case .belowFloor:
        "needs a higher feature level: upgrade the other servers, or run `distlog-client cluster upgrade`"
      }
    }
  }

  /// One for each condition that holds. Those of later versions are ignored.
  package private(set) var bits: UInt32

  package init(bits: UInt32 = 0) { self.bits = bits }

  package func has(_ condition: Condition) -> Bool { bits & (1 << condition.rawValue) != 0 }

  package func with(_ condition: Condition, if holds: Bool = true) -> Fitness {
    holds ? Fitness(bits: bits | 1 << condition.rawValue) : self
  }

  package func without(_ conditions: Condition...) -> Fitness {
    Fitness(bits: conditions.reduce(bits) { $0 & ~(1 << $1.rawValue) })
  }

  /// Why the server is not fit for `duty`; nil if it is.
  package func obstacle(to duty: Duty) -> Condition? {
    bits == 0 ? nil : Condition.allCases.first { has($0) && $0.prevents(duty) }
  }

  package func allows(_ duty: Duty) -> Bool { obstacle(to: duty) == nil }

  /// The fitness by which decisions go. A full disk counts only while a majority stores records: otherwise no write is
  /// at stake, and the cluster must still be able to replace and restart its servers.
  package func counted(among voters: @autoclosure () -> [Fitness]) -> Fitness {
    has(.full) && !Self.majorityStoresRecords(voters()) ? without(.full) : self
  }

  static func majorityStoresRecords(_ voters: [Fitness]) -> Bool {
    voters.count { $0.allows(.storeRecords) } > voters.count / 2
  }
}
