import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Notices that all voters have started at new addresses at once. Nothing else tells a copy of the data folders from the original.
struct VoterAddresses {
  /// Where a server runs now; nil if that is unknown. The log has the address of a server that has moved only later.
  private let lookUp: ((NodeID) -> String?)?
  /// For a state without notes: what the log said at this server's start, and how that has changed one voter at a time.
  private var remembered: (owner: UInt64, addresses: [String])?

  init(of id: NodeID, atStart state: ReplicatedState, lookUp: ((NodeID) -> String?)?) {
    self.lookUp = lookUp
    let voters: [Member] = state.members.filter { !$0.isLearner }
    let owner: UInt64? = ObjectName(state.bucket.manifest)?.owner
    remembered = voters.contains { $0.id == id } ? owner.map { ($0, voters.map(\.address)) } : nil
  }

  /// Sorted.
  func current(_ state: ReplicatedState) -> [String] {
    state.members.filter { !$0.isLearner }.map { lookUp?($0.id) ?? $0.address }.sorted()
  }

  /// Call regularly, in any role.
  mutating func follow(_ state: ReplicatedState) {
    guard let known = remembered?.addresses, heard(state).contains(where: known.contains) else {
      return
    }
    let now: [String] = current(state)
    remembered?.addresses = now
  }

  /// For a new leader, which has heard from a majority.
  func haveAllChanged(_ state: ReplicatedState) -> Bool {
    var before: [String] = state.bucket.notes.voters
    if before.isEmpty, state.bucket.isOwned, let remembered,
      remembered.owner == ObjectName(state.bucket.manifest)?.owner
    {
      before = remembered.addresses
    }
    return !before.isEmpty && !heard(state).contains(where: before.contains)
  }

  private func heard(_ state: ReplicatedState) -> [String] {
    let voters: [Member] = state.members.filter { !$0.isLearner }
    return lookUp.map { lookUp in voters.compactMap { lookUp($0.id) } } ?? voters.map(\.address)
  }
}
