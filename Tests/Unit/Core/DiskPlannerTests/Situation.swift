import DiskPlanner

/// The state of a server apart from its files, and what the planner has to achieve in it.
struct Situation: CustomStringConvertible {
  let description: String
  let maxFiles: Int
  /// The rules that some row of files must reach, and the steps and waits.
  let rules: Set<Int>
  let plans: Set<PlanKind>
  let prepare: @Sendable (inout ModelDisk) -> Void
  /// Whether the disk is as it should be after these plans.
  let isFinished: @Sendable (ModelDisk, [DiskPlan]) -> Bool

  init(
    _ name: String, maxFiles: Int = 3, rules: Set<Int>, plans: Set<PlanKind>,
    prepare: @escaping @Sendable (inout ModelDisk) -> Void,
    isFinished: @escaping @Sendable (ModelDisk, [DiskPlan]) -> Bool
  ) {
    (description, self.maxFiles, self.rules, self.plans) = (name, maxFiles, rules, plans)
    (self.prepare, self.isFinished) = (prepare, isFinished)
  }

  static let all = scarceSpace + cluster + upkeep

  private static let scarceSpace: [Situation] = [
    Situation("besieged", maxFiles: 5, rules: [2], plans: [.link, .shrinkSegment, .shrinkPack]) {
      ($0.terms.pressure, $0.unused, $0.isBesieged, $0.packedPercent) = (.full, 0, true, 105)
    } isFinished: { disk, _ in
      !disk.hasFile { $1 < $0.packBytes }
    },
    Situation("besieged, compressible", maxFiles: 5, rules: [9], plans: [.compressInReserve]) {
      ($0.terms.pressure, $0.unused, $0.isBesieged, $0.isCold) = (.full, 0, true, true)
      $0.compressedPercent = 10
    } isFinished: { disk, _ in
      !disk.hasFile { file, _ in file.kind == .segment || file.kind == .linkedSegment }
    },
    Situation("small reserve", maxFiles: 5, rules: [2, 5], plans: [.space, .merge]) {
      ($0.terms.pressure, $0.unused, $0.reserve) = (.full, 0, 1_000)
    } isFinished: { disk, plans in
      let room = plans.last.map(PlanKind.init) == .space ? disk.unused + disk.reserve : .max
      return !disk.hasFile { $1 < $0.packBytes && $1 + LogFile.packHeaderBytes <= room }
    },
    Situation("without links", maxFiles: 5, rules: [2], plans: [.copyUnlimited]) {
      ($0.terms.pressure, $0.unused, $0.hasHardLinks) = (.high, 0, false)
    } isFinished: { disk, _ in
      !disk.hasFile { $1 < $0.packBytes }
    },
    Situation("stuck floor", maxFiles: 5, rules: [2], plans: [.retry]) {
      ($0.terms.pressure, $0.unused, $0.checkpoint) = (.full, 0, 20_000)
    } isFinished: { disk, _ in
      !disk.hasFile { $1 < $0.packBytes && ($0.isPack || disk.unused >= disk.checkpoint) }
    },
    Situation("low", maxFiles: 5, rules: [4, 6, 8], plans: [.count, .nextRun, .compressPack]) {
      ($0.terms.pressure, $0.unused, $0.packedPercent) = (.low, ModelDisk.segment, 52)
    } isFinished: { disk, _ in
      !disk.hasHalfDeadFile
    },
    Situation("large oldest checkpoint", rules: [2], plans: [.roll, .link]) {
      ($0.terms.pressure, $0.unused, $0.checkpoints) = (.high, 0, (1_000, 50_000, 0))
    } isFinished: { disk, _ in
      disk.checkpoints.oldest == disk.checkpoints.current
    },
    Situation("large later checkpoints", rules: [2], plans: [.link]) {
      ($0.terms.pressure, $0.unused, $0.checkpoints) = (.full, 0, (10_000, 10_000, 10_000))
    } isFinished: { disk, _ in
      !disk.hasFile { file, _ in file.kind == .segment }
    },
    Situation("evictable, nearly full", rules: [2], plans: [.roll]) {
      ($0.terms.pressure, $0.unused, $0.terms.lastEvictable) = (.high, 0, 100)
    } isFinished: { disk, _ in
      disk.files.first { !$0.isPack }?.kind != .openSegment
    },
    Situation("evictable, low", rules: [6], plans: [.nothing]) {
      ($0.terms.pressure, $0.terms.lastEvictable) = (.low, 100)
    } isFinished: { disk, plans in
      !disk.hasHalfDeadFile && !plans.contains { $0.rule(at: .low) == 8 }
    },
  ]

  private static let cluster: [Situation] = [
    Situation("snapshot", maxFiles: 4, rules: [1], plans: [.link, .fetch]) {
      ($0.terms.goal, $0.terms.applied, $0.unused) = (100, 20, 0)
    } isFinished: { disk, _ in
      !disk.hasFile { file, _ in file.kind == .segment && file.last <= 20 }
    },
    Situation("damaged", rules: [1], plans: [.copyUnlimited]) {
      ($0.terms.goal, $0.terms.damaged, $0.terms.pressure, $0.packedPercent) = (20, 20, .full, 105)
    } isFinished: { disk, _ in
      !disk.hasFile { file, _ in file.kind == .segment && file.last <= 20 }
    },
    Situation("fetched", rules: [1], plans: [.remove, .cut]) {
      ($0.terms.goal, $0.terms.damaged, $0.fetched) = (10, 10, 20)
    } isFinished: { disk, _ in
      disk.files[0].kind != .segment
        && (disk.fetched <= disk.packed || !disk.hasFile { file, _ in file.kind == .segment })
    },
    Situation("may lack records", rules: [], plans: [.entries]) {
      ($0.terms.pressure, $0.mayLackRecords) = (.low, true)
    } isFinished: { disk, plans in
      plans.last == .wait(.entries) && !disk.hasFile { $0.isPack && 2 * $1 < $0.packBytes }
    },
    Situation("may lack records, full", rules: [2], plans: [.settle]) {
      ($0.terms.pressure, $0.unused, $0.mayLackRecords) = (.full, 0, true)
    } isFinished: { disk, _ in
      !disk.hasFile { $1 < $0.packBytes }
    },
    Situation("follower", rules: [], plans: [.follower]) {
      ($0.terms.pressure, $0.terms.needed, $0.isCold) = (.low, 1, true)
    } isFinished: { _, plans in
      !plans.contains { if case .step(let step, _) = $0 { step.concernsFloor } else { false } }
    },
    Situation("upgrade", rules: [], plans: [.upgrade]) {
      ($0.terms.pressure, $0.awaitsUpgrade) = (.low, true)
    } isFinished: { _, plans in
      plans == [.wait(.upgrade)]
    },
    Situation("upgrade, nearly full", rules: [2], plans: [.shrinkPack]) {
      ($0.terms.pressure, $0.unused, $0.awaitsUpgrade) = (.high, 0, true)
    } isFinished: { disk, _ in
      !disk.hasFile { $1 < $0.packBytes }
    },
  ]

  private static let upkeep: [Situation] = [
    Situation("cold", maxFiles: 5, rules: [5, 6, 8], plans: [.roll, .compressSegment]) {
      ($0.isCold, $0.packedPercent) = (true, 105)
    } isFinished: { disk, _ in
      !disk.hasFile { !$0.isPack || 2 * $1 < $0.packBytes }
    },
    Situation("sweep", rules: [6], plans: [.compressSegment]) {
      $0.isSweeping = true
    } isFinished: { disk, _ in
      !disk.hasHalfDeadFile && CleaningPlanner(disk.layout).isSwept
    },
    Situation("erasure", maxFiles: 4, rules: [3], plans: [.sweep, .roll]) {
      $0.terms.sweep = 100
    } isFinished: { disk, _ in
      !disk.hasFile { !$0.isPack || $1 < $0.packBytes }
    },
    Situation("stand-in", rules: [7], plans: [.roll, .compressSegment]) {
      ($0.hasStandIn, $0.checkpoints.current) = (true, 100_000)
    } isFinished: { disk, _ in
      !disk.hasStandIn
    },
    Situation("stand-in without space", rules: [], plans: [.nothing]) {
      ($0.hasStandIn, $0.checkpoints.current) = (true, 100 * ModelDisk.segment)
    } isFinished: { _, plans in
      !plans.contains { $0.rule(at: .none) == 7 }
    },
  ]
}

extension ModelDisk {
  /// Whether a file with the size of its live records matches.
  fileprivate func hasFile(where matches: (LogFile, UInt64) -> Bool) -> Bool {
    files.indices.contains { matches(files[$0], live[$0]) }
  }

  fileprivate var hasHalfDeadFile: Bool {
    hasFile { $0.kind != .openSegment && 2 * $1 < $0.packBytes }
  }
}
