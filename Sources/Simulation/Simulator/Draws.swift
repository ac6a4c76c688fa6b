import Mutants
import Raft

/// What a seed decides before its run begins: the profile, the faults, the features and their parameters.
///
/// The profiles take turns, so any `rotation.count` seeds in a row have all of them. Every other choice comes from a hash of the
/// seed and the choice's name. So a new choice changes no other one, and small seeds are as good as large ones.
///
/// The options can fix the profile, the faults and the features, and so can a mutant's `Needs`. With fixed features, a run has
/// besides them only those that its profile always has.
package struct Draws: Sendable, CustomStringConvertible {
  /// Profiles that need a rare combination of faults, or have many features, are listed again. The count is odd, so that each
  /// profile meets both sizes of a cluster.
  private static let rotation: [Profile] =
    Profile.withFaults + [
      .all, .elections, .members, .trims, .space, .space, .clocks, .groups, .compaction,
      .transactions, .bucket, .queues, .guards,
    ]

  package let seed: UInt64
  package let profile: Profile
  /// The profile whose faults the servers have. It differs from `profile` only if that `borrowsFaults`.
  package private(set) var faults: Profile
  package private(set) var features: [Feature] = []

  package init(_ options: Simulation.Options) {
    let needs: Mutant.Needs? = options.mutant?.needs
    seed = options.seed
    profile =
      options.profile ?? needs?.profile ?? Self.rotation[Int(seed % UInt64(Self.rotation.count))]
    faults = profile
    if profile.borrowsFaults { faults = options.faults ?? needs?.faults ?? drawFaults() }
    let fixed: [Feature]? = options.features ?? needs?.features
    for feature in Feature.allCases {
      let percent: Int = feature.row(self).percent
      let isChosen: Bool = fixed?.contains(feature) ?? (number(feature.name, below: 100) < percent)
      if percent == 100 || percent > 0 && isChosen { features.append(feature) }
    }
  }

  package func has(_ feature: Feature) -> Bool { features.contains(feature) }

  /// The value of a parameter in this run. The same name gives the same place in the list.
  func choice<Value>(_ name: String, among values: [Value]) -> Value {
    values[number(name, below: values.count)]
  }

  func number(_ name: String, below bound: Int) -> Int {
    // FNV-1a. Swift's own hashes differ between processes.
    let hash: UInt64 = name.utf8.reduce(0xCBF2_9CE4_8422_2325) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01B3
    }
    var random = SeededRandom(seed: seed ^ hash)
    return random.below(bound)
  }

  private func drawFaults() -> Profile {
    if profile.mayBorrow(.history), number("history", below: 4) == 0 { return .history }
    if number("slow", below: 5) == 0 { return .slow }
    // These clients leave dead records, which matter most to snapshots, full disks and repairs.
    if profile.hasKeyedLogs || profile == .queues || profile == .guards,
      number("storage", below: 2) == 0
    {
      return choice("faults", among: [.trims, .trims, .space, .space, .rot])
    }
    let plain: [Profile] = Profile.withFaults.filter {
      profile.mayBorrow($0) && $0 != .history && $0 != .slow
    }
    return choice("faults", among: plain + [.all, .all, .trims, .space])
  }

  package var description: String {
    profile.rawValue + (faults == profile ? "" : " under \(faults.rawValue)")
      + (features.isEmpty ? "" : " with " + features.map(\.name).joined(separator: ","))
  }
}
