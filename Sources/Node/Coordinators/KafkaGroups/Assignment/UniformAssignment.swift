/// The result of `KafkaAssignor.uniform`. It first decides how many partitions each member gets, and then which.
///
/// With equal subscriptions, totals differ by one at most, and no assignment with that balance moves fewer partitions.
struct UniformAssignment {
  /// The partitions of all topics that have the same subscribers.
  private struct Pool {
    let members: [Int]
    /// What each of `members` has had before, and how many it gets.
    var previous: [[UInt64]]
    var quotas: [Int] = []
    var free: [UInt64] = []
  }

  /// Bounds the cost. Only long chains of overlapping subscriptions would still improve after so many passes.
  private static let maxPasses: Int = 16

  private var pools: [Pool]
  /// The sum of each member's quotas.
  private var totals: [Int]

  /// - Parameter previous: the partitions of each member.
  init(of topics: [KafkaAssignor.Topic], after previous: [[UInt64]]) {
    pools = Self.pools(of: topics, previous)
    totals = previous.map { _ in 0 }
    for pool in pools {
      for (member, quota) in zip(pool.members, pool.quotas) { totals[member] += quota }
    }
    for _ in 0..<Self.maxPasses {
      var hasChanged: Bool = false
      for place in pools.indices where level(place) { hasChanged = true }
      if !hasChanged { break }
    }
  }

  var shares: [[UInt64]] {
    var shares: [[UInt64]] = totals.map { _ in [] }
    for pool in pools {
      let surplus: [UInt64] = zip(pool.previous, pool.quotas).flatMap { $0.dropFirst($1) }
      var free: ArraySlice<UInt64> = (pool.free + surplus)[...]
      for (rank, member) in pool.members.enumerated() {
        let missing: Int = max(0, pool.quotas[rank] - pool.previous[rank].count)
        shares[member] += pool.previous[rank].prefix(pool.quotas[rank]) + free.prefix(missing)
        free = free.dropFirst(missing)
      }
    }
    return shares
  }

  /// Those with the fewest subscribers come first, because they leave the least choice.
  private static func pools(of topics: [KafkaAssignor.Topic], _ previous: [[UInt64]]) -> [Pool] {
    var owners: [UInt64: Int] = [:]
    for (member, partitions) in previous.enumerated() {
      for partition in partitions { owners[partition] = member }
    }
    let groups: [(key: [Int], value: [KafkaAssignor.Topic])] = Dictionary(
      grouping: topics, by: \.members
    ).sorted {
      $0.key.count == $1.key.count
        ? $0.key.lexicographicallyPrecedes($1.key) : $0.key.count < $1.key.count
    }
    return groups.map { members, topics in
      var pool = Pool(members: members, previous: members.map { _ in [] })
      let ranks: [Int: Int] = Dictionary(uniqueKeysWithValues: zip(members, members.indices))
      for partition in interleaved(topics.map(\.partitions)) {
        if let owner = owners[partition], let rank = ranks[owner] {
          pool.previous[rank].append(partition)
        } else {
          pool.free.append(partition)
        }
      }
      pool.quotas = pool.previous.map(\.count)
      return pool
    }
  }

  /// Any stretch of the result has about the same fraction of each topic, so a busy topic is spread over the members.
  private static func interleaved(_ topics: [[UInt64]]) -> [UInt64] {
    var rows: [[UInt64]] = Array(repeating: [], count: topics.map(\.count).max() ?? 0)
    for partitions in topics {
      for (index, partition) in partitions.enumerated() {
        rows[index * rows.count / partitions.count].append(partition)
      }
    }
    return rows.flatMap { $0 }
  }

  /// Divides a pool so that its members' totals are as even as the other pools allow. Returns whether that is a change.
  private mutating func level(_ place: Int) -> Bool {
    let pool: Pool = pools[place]
    let size: Int = pool.previous.reduce(pool.free.count) { $0 + $1.count }
    let others: [Int] = zip(pool.members, pool.quotas).map { totals[$0] - $1 }
    // The highest total to which the pool can raise all members that are below it.
    var (level, sum): (Int, Int) = (.max, size)
    for (rank, total) in others.sorted().enumerated() where total <= level {
      sum += total
      level = sum / (rank + 1)
    }
    var quotas: [Int] = others.map { max(0, level - $0) }
    let atLevel: [Int] = others.indices.filter { others[$0] <= level }
    // The remainder stays with members that have it already.
    let takers: [Int] =
      atLevel.filter { pool.quotas[$0] > quotas[$0] }
      + atLevel.filter { pool.quotas[$0] <= quotas[$0] }
    for rank in takers.prefix(size - quotas.reduce(0, +)) { quotas[rank] += 1 }
    for (rank, member) in pool.members.enumerated() { totals[member] = others[rank] + quotas[rank] }
    pools[place].quotas = quotas
    return quotas != pool.quotas
  }
}
