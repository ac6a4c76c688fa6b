import ClusterProtocol
import GroupAccess
package import LogAPI
import LogState

extension GroupOperations {
  /// The sums of the groups after the first `count`, so that alerts cover them; nil if there are none. Reads no disk, and so
  /// lacks ages, and the lag of groups with several logs.
  package func total(after count: Int) async -> GroupInfo? {
    let groups = core.runner.logs.groups
    guard let kafka = try? await core.kafkaGroups.known(), groups.count + kafka.groups.count > count
    else { return nil }
    var total = GroupInfo()
    // No group can have this name.
    total.name = "(other)"
    for group in groups.all.dropFirst(count) {
      total.memberCount += UInt32(group.members.count)
      total.blockedSlots += UInt32(group.slots.count { $0.attempts > 0 })
      total.deadLetters += group.deadLetters
      guard let id = group.source.log, let offsets = core.log(id: id)?.offsets else { continue }
      let lowest = group.lowestPosition
      let first = max(lowest, offsets.lowerBound)
      total.lost += first - lowest
      total.lag += max(first, offsets.upperBound) - first
    }
    for info in kafka.groups.all.dropFirst(max(0, count - groups.count)).map(kafka.counts) {
      total.memberCount += info.memberCount
      total.lost += info.lost
      total.lag += info.lag
    }
    return total
  }
}
