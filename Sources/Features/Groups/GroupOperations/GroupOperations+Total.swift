import ClusterProtocol
import LogOperations
import ReplicaAccess
package import LogAPI
import LogState

extension GroupOperations {
  /// No group can have this name.
  private static let otherName: String = "(other)"

  /// How many deleted records this server has reported to members: by name for the first `count` groups, and their sum
  /// for the others.
  package func missedRecords(ofFirst count: Int) -> [String: UInt64] {
    var totals: [String: UInt64] = [:]
    for (place, group) in core.runner.logs.groups.all.enumerated() {
      totals[place < count ? group.name : Self.otherName, default: 0] &+= core.groupFeature
        .missedRecords.total(
          of: group.id)
    }
    return totals
  }

  /// The sums of the groups after the first `count`, so that alerts cover them; nil if there are none. Reads no disk, and so
  /// lacks ages, and the lag of groups with several logs.
  package func total(after count: Int) async -> GroupInfo? {
    let groups = core.runner.logs.groups
    guard let kafka = try? await core.kafkaGroups.known(), groups.count + kafka.groups.count > count
    else { return nil }
    var total = GroupInfo()
    total.name = Self.otherName
    for group in groups.all.dropFirst(count) {
      total.memberCount += UInt32(group.members.count)
      total.blockedSlots += UInt32(group.slots.count { $0.attempts > 0 })
      total.deadLetters += group.deadLetters
      total.deadLettersWaiting += waitingLetters(of: group)
      total.lag += group.letters.queue.letterCount
      total.isolatedSlots += UInt32(group.slots.count(where: \.isIsolated))
      guard let id = group.source.log, let log = core.log(id: id) else { continue }
      let lowest = group.lowestPosition
      total.lost += max(lowest, log.offsets.lowerBound) - lowest
      total.lag += log.recordCount(from: lowest)
    }
    for info in kafka.groups.all.dropFirst(max(0, count - groups.count)).map(kafka.counts) {
      total.memberCount += info.memberCount
      total.lost += info.lost
      total.lag += info.lag
    }
    return total
  }
}
