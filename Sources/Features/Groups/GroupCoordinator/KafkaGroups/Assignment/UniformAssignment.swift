/// The result of `KafkaAssignor.uniform`. It first decides how many partitions each member gets, and then which.
///
/// With equal subscriptions, totals differ by one at most, and no assignment with that balance moves fewer partitions.
struct UniformAssignment {
  /// The partitions of all topics that have the same subscribers.
  private struct Pool {
    let members: [Int]
    /// What each of `members` was to get before, what it uses, and how many it gets.
    var previous: [[UInt64]]
    var used: [[UInt64]]
    var quotas: [Int] = []
    var free: [UInt64] = []
  }

  /// Bounds the cost. Only long chains of overlapping subscriptions would still improve after so many passes.
  private static let maxPasses: Int = 16

  private var pools: [Pool]
  /// The sum of each member's quotas.
  private var totals: [Int]

  init(of topics: [KafkaAssignor.Topic], among members: [KafkaAssignor.Member]) {
    pools = Self.pools(of: topics, members)
    totals = members.map { _ in 0 }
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
      var (missing, taken): ([Int], Set<UInt64>) = (pool.quotas, [])
      let undisputed: [[UInt64]] = zip(pool.used, pool.previous).map { $0.without($0.without($1)) }
      for claims in [undisputed, pool.used, pool.previous] {
        for (rank, member) in pool.members.enumerated() {
          for partition in claims[rank] where missing[rank] > 0 && taken.insert(partition).inserted
          {
            shares[member].append(partition)
            missing[rank] -= 1
          }
        }
      }
      let all: [UInt64] = pool.free + pool.previous.flatMap { $0 }
      var free: ArraySlice<UInt64> = all.filter { !taken.contains($0) }[...]
      for (member, count) in zip(pool.members, missing) {
        shares[member] += free.prefix(count)
        free = free.dropFirst(count)
      }
    }
    return shares
  }

  /// Those with the fewest subscribers come first, because they leave the least choice.
  private static func pools(of topics: [KafkaAssignor.Topic], _ all: [KafkaAssignor.Member])
    -> [Pool]
  {
    var (owners, users): ([UInt64: Int], [UInt64: Int]) = ([:], [:])
    for (place, member) in all.enumerated() {
      for partition in member.partitions { owners[partition] = place }
      for partition in member.used { users[partition] = place }
    }
    let groups: [(key: [Int], value: [KafkaAssignor.Topic])] = Dictionary(
      grouping: topics, by: \.members
    ).sorted {
      $0.key.count == $1.key.count
        ? $0.key.lexicographicallyPrecedes($1.key) : $0.key.count < $1.key.count
    }
    return groups.map { members, topics in
      let empty: [[UInt64]] = members.map { _ in [] }
      var pool = Pool(members: members, previous: empty, used: empty)
      let ranks: [Int: Int] = Dictionary(uniqueKeysWithValues: zip(members, members.indices))
      for partition in interleaved(topics.map(\.partitions)) {
        if let user = users[partition], let rank = ranks[user] { pool.used[rank].append(partition) }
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
    // The remainder stays with members that use it, or else were to get it.
    func claim(_ rank: Int) -> Int {
      (pool.used[rank].count > quotas[rank] ? 2 : 0) + (pool.quotas[rank] > quotas[rank] ? 1 : 0)
    }
    let takers: [Int] = atLevel.sorted { claim($0) > claim($1) }
    for rank in takers.prefix(size - quotas.reduce(0, +)) { quotas[rank] += 1 }
    for (rank, member) in pool.members.enumerated() { totals[member] = others[rank] + quotas[rank] }
    pools[place].quotas = quotas
    return quotas != pool.quotas
  }
}
