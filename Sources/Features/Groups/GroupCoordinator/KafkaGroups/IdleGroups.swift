import ClusterProtocol
import LogState

/// The groups of Kafka clients that have no members and no pending offsets, and the order in which they make room for others.
///
/// Offsets stay while there is room. A group that has *rested* for a week goes when a count nears its limit. If the
/// cluster's limit on groups or offsets would refuse a request nevertheless, younger ones go, too. Those of the subject that
/// has the most go first, so that a client which floods the cluster with groups displaces its own.
package struct IdleGroups {
  /// The limit that a request has run into.
  package enum Shortage {
    case groups, offsets
    /// The memory for members and subscriptions. Idle groups have too little of it to be worth the offsets of a young one.
    case bytes
    /// A limit of this subject. The operator has set it in order to refuse requests.
    case quota(String)
  }

  /// In nanoseconds; Kafka's default of `offsets.retention.minutes`.
  static let restTime: UInt64 = 7 * 86_400_000_000_000

  private let table: KafkaGroupTable
  private let cursors: CursorTable
  private let clock: UInt64
  /// The longest idle first. A group that has only its settings is left out, because those always stay.
  private let all: [KafkaGroup]

  /// - Parameter clock: from `IdleClock`.
  init(
    _ table: KafkaGroupTable, _ cursors: CursorTable, _ transactions: TransactionTable,
    clock: UInt64
  ) {
    (self.table, self.cursors, self.clock) = (table, cursors, clock)
    all = table.all.filter { (group: KafkaGroup) -> Bool in
      group.phase == .empty && group.idleSince != 0
        && !transactions.hasPendingOffsets(ofGroup: group.name)
        && (group.settings.areDefaults || group.subscriptions.bytes > 0
          || cursors.hasOffsets(ofGroup: group.name))
    }.sorted { $0.idleSince < $1.idleSince }
  }

  var rested: ArraySlice<KafkaGroup> {
    all.prefix { clock - min(clock, $0.idleSince) >= Self.restTime }
  }

  /// The groups whose deletion helps, in the order in which they go.
  func candidates(for shortage: Shortage) -> [KafkaGroup] {
    switch shortage {
    case .groups: ordered(by: table.usage.groups).filter(\.settings.areDefaults)
    case .offsets: ordered(by: cursors.creators).filter { cursors.hasOffsets(ofGroup: $0.name) }
    case .bytes: rested.filter { $0.subscriptions.bytes > 0 }
    case .quota(let subject): rested.filter { $0.creator == subject }
    }
  }

  private func ordered(by usage: SubjectCounts) -> [KafkaGroup] {
    let old: ArraySlice<KafkaGroup> = rested
    let young: [(group: KafkaGroup, usage: Int)] = all[old.endIndex...].map {
      ($0, usage[$0.creator])
    }
    // The sort is stable, so each subject's groups stay in order.
    return Array(old) + young.sorted { $0.usage > $1.usage }.map(\.group)
  }
}
