import ClusterProtocol
import LogState

/// How one member moves towards its target. It first releases what it must, and then gets what no other member holds.
extension KafkaConsumerState {
  var holdsSurplus: Bool {
    mustRejoin || !revoking.isEmpty || assigned != target && !assigned.without(target).isEmpty
  }

  /// Takes a member's report of all its partitions. Returns whether it has released those that it was told to.
  /// - Parameter isCurrent: whether the report is from its current epoch. An earlier one may be a delayed request.
  mutating func report(_ owned: [UInt64], isCurrent: Bool) -> Bool {
    unconfirmed = unconfirmed.without(owned)
    guard isCurrent, !revoking.isEmpty, revoking.without(owned) == revoking else { return false }
    revoking = []
    return true
  }

  /// Releases all but `owned`, as a member does before it joins. Returns whether it may have held more.
  @discardableResult
  mutating func keepOnly(_ owned: [UInt64]) -> Bool {
    let released: [UInt64] = held.without(owned)
    (assigned, revoking, unconfirmed) = (held.without(released).sorted(), [], [])
    return exchange(&mustRejoin, with: false) || !released.isEmpty
  }

  /// Takes the next step, if there is one.
  /// - Parameter topics: those to which the member subscribes.
  /// - Parameter isFree: whether no member holds a partition.
  mutating func advance(
    _ logs: LogTable, topics: @autoclosure () -> [String], isFree: (UInt64) -> Bool
  ) {
    revoking = revoking.filter(logs.contains)
    guard revoking.isEmpty, assigned != target else { return }
    let surplus: [UInt64] = assigned.without(target)
    // A member that is still taking a partition leaves it out of its reports, as if it had released it. Only the release of a
    // confirmed one proves that it has caught up. But a client may never take one of a topic that it has dropped.
    guard
      surplus.without(unconfirmed).contains(where: logs.contains)
        || surplus.within(topics(), logs).isEmpty
    else { return }
    revoking = surplus.filter(logs.contains)
    let gained: [UInt64] = revoking.isEmpty ? target.without(assigned).filter(isFree) : []
    assigned = (assigned.without(surplus) + gained).sorted()
    unconfirmed = (unconfirmed.without(surplus) + gained).sorted()
  }

  /// - Parameter fences: whether commits of earlier epochs must be refused.
  mutating func beginEpoch(in group: inout KafkaGroup, fences: Bool) {
    group.beginGeneration()
    (previousEpoch, epoch) = (epoch, UInt32(group.generation))
    commitEpoch = fences ? epoch : min(commitEpoch, epoch)
  }
}

extension [UInt64] {
  func within(_ topics: @autoclosure () -> [String], _ logs: LogTable) -> [UInt64] {
    guard !isEmpty else { return [] }
    let names = Set(topics())
    return filter { logs.partition($0).map { names.contains($0.topic) } ?? false }
  }

  func without(_ others: [UInt64]) -> [UInt64] {
    guard !isEmpty, !others.isEmpty else { return self }
    let removed: Set<UInt64> = Set(others)
    return filter { !removed.contains($0) }
  }
}
