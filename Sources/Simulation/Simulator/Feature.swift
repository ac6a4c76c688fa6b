/// Something that only some runs have, besides the faults of their profile. `Draws` decides which.
///
/// A new feature needs a case and its row. A row may depend only on the features before it.
package enum Feature: CaseIterable, Sendable {
  /// The cluster goes back to earlier states: `HistorySimulation`.
  case restores
  case bucket
  /// The servers keep only some of the records that the bucket has.
  case eviction
  case transactions
  case namedLogs
  case packs
  /// Servers pack segments of some age, and not only to free space.
  case packsByAge
  /// Named logs write most of the bytes, while the default log may be kept for ever.
  case busyLogs
  case users
  /// Followers waive commit notices.
  case waivers
  /// Leaders answer before their own write, and hand over if they are slow (rules 58 and 59).
  case earlyAnswers
  /// The leader's disk is often the last of all, though too fast for a hand-over.
  case laggingLeader
  /// The page cache lacks some of what a leader looks for, or all of it.
  case cacheMisses
  /// Only one server has the plan's retention age, and the others a shorter one (rule 62).
  case differentRetentions
  /// The servers write packs of format 1, until all of them restart with this version at once.
  case oldPacks
  /// Some starts are those of the previous version.
  case downgrades
  case kafkaGroup
  /// A second group has consumers of both of Kafka's group protocols.
  case mixedKafkaGroup
  /// An operator asks for erasures (rule 64).
  case sweeps
  /// The group of a compacted log holds only its tombstones, and no other records.
  case tombstoneHolds
  /// Readers search an index for the records of a key. It keeps records in the caches, which hides faults of other readers.
  case keyHistories
  /// The keys of a compacted log do not fit into one pass.
  case smallKeyIndex
  /// A wrong clock shows in schedules first, which hides its effect on jobs.
  case schedules
  /// Followers of keys and tags, and groups with a tag filter, read the log of guarded writes.
  case filteredReaders

  /// How many of a hundred such runs have the feature, and the count of a verdict that shows it at work.
  func row(_ run: Draws) -> (percent: Int, count: String) {
    let profile: Profile = run.profile
    // `HistorySimulation` and `PrefixSimulation` have clusters and clients of their own.
    let isPlain: Bool = run.faults != .history && profile != .prefix
    let hasKeys: Bool = isPlain && profile.hasKeyedLogs
    let needsPacks: Bool = profile.hasKeyedLogs || profile.hasQueues || profile == .guards
    let mayPack: Bool = run.has(.packs) || [.space, .holds].contains(run.faults)
    let mayHaveBucket: Bool = isPlain && [.queues, .guards].contains(profile)
    let mayBeOld: Bool = [.compaction, .trims, .rot, .space, .all].contains(profile)
    let needsNewVersion: Bool =
      profile.addsClients || [.space, .slow].contains(profile) || run.has(.differentRetentions)
      || run.has(.oldPacks)
    func share(_ percent: Int, if fits: Bool, always: Bool = false) -> Int {
      !fits ? 0 : always ? 100 : percent
    }
    return switch self {
    case .restores: (share(100, if: run.faults == .history), "returns to earlier states")
    case .bucket: (profile == .bucket ? 100 : share(50, if: mayHaveBucket), "restores")
    case .eviction: (share(75, if: run.has(.bucket)), "evictions")
    case .transactions:
      (profile == .transactions ? 100 : share(50, if: profile == .bucket), "transactions")
    case .namedLogs: (share(50, if: isPlain, always: profile.addsClients), "appends to named logs")
    case .packs: (share(75, if: run.has(.namedLogs), always: needsPacks), "segments packed")
    case .packsByAge: (share(67, if: mayPack), "packing runs with an age")
    case .busyLogs:
      (share(50, if: run.has(.packs) && profile != .holds), "large appends to named logs")
    case .filteredReaders: (share(50, if: isPlain && profile == .guards), "filtered records")
    case .users: (share(75, if: isPlain), "changes of users")
    case .waivers: (share(75, if: isPlain), "waived notices")
    case .earlyAnswers:
      (share(75, if: profile != .prefix, always: run.faults == .slow), "early answers")
    case .laggingLeader:
      (share(50, if: isPlain && run.has(.earlyAnswers)), "delayed writes of leaders")
    case .cacheMisses: (share(25, if: isPlain), "reads of uncached entries")
    case .differentRetentions: (share(50, if: profile == .clocks), "log start moves")
    case .oldPacks: (share(25, if: mayPack && mayBeOld), "segments packed by an old version")
    case .downgrades:
      (
        share(run.has(.namedLogs) ? 15 : 75, if: isPlain && !needsNewVersion),
        "old versions started"
      )
    case .kafkaGroup:
      (share(profile == .groups ? 50 : 33, if: isPlain && !run.has(.downgrades)), "Kafka offsets")
    case .mixedKafkaGroup: (share(75, if: run.has(.kafkaGroup)), "partitions handed over")
    case .sweeps: (share(67, if: hasKeys), "finished sweeps")
    case .tombstoneHolds: (share(50, if: profile.hasKeyedLogs), "removed records")
    case .keyHistories: (share(25, if: hasKeys), "histories of keys")
    case .smallKeyIndex: (share(20, if: hasKeys), "removed records")
    case .schedules: (share(75, if: profile.hasQueues), "changes of schedules")
    }
  }

  package var name: String { "\(self)" }

  /// The count of a verdict that shows this feature at work.
  package var count: String { row(Draws(Simulation.Options(seed: 0))).count }

  package init?(name: String) {
    guard let found = Self.allCases.first(where: { $0.name == name }) else { return nil }
    self = found
  }
}

/// Files have the names.
extension Feature: Codable {
  package init(from decoder: any Decoder) throws {
    let name: String = try String(from: decoder)
    guard let found = Feature(name: name) else {
      throw DecodingError.dataCorrupted(
        .init(codingPath: decoder.codingPath, debugDescription: "there is no feature \(name)"))
    }
    self = found
  }

  package func encode(to encoder: any Encoder) throws { try name.encode(to: encoder) }
}
