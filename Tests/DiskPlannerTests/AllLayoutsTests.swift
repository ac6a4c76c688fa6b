import DiskPlanner
import Testing

/// Every row of up to five packs and segments, of which each is dead, mostly live or all live.
@Suite struct AllLayoutsTests {
  enum Situation: CaseIterable {
    case besieged, smallReserve, withoutLinks, stuckFloor, low, cold, snapshot
  }

  private func disk(_ situation: Situation) -> ModelDisk {
    var disk = ModelDisk()
    switch situation {
    case .besieged:
      (disk.terms.pressure, disk.unused, disk.isBesieged, disk.packedPercent) = (
        .full, 0, true, 105
      )
    case .smallReserve: (disk.terms.pressure, disk.unused, disk.reserve) = (.full, 0, 1_000)
    case .withoutLinks: (disk.terms.pressure, disk.unused, disk.hasHardLinks) = (.high, 0, false)
    case .low:
      (disk.terms.pressure, disk.unused, disk.packedPercent) = (.low, ModelDisk.segment, 52)
    case .stuckFloor: (disk.terms.pressure, disk.unused, disk.checkpoint) = (.full, 0, 20_000)
    case .cold: (disk.isCold, disk.packedPercent) = (true, 105)
    case .snapshot: (disk.terms.goal, disk.terms.applied, disk.unused) = (100, 30, 0)
    }
    return disk
  }

  private func layouts(after disk: ModelDisk) -> [ModelDisk] {
    if disk.files.last?.kind == .openSegment { return [disk] }
    var kinds: [LogFile.Kind] = [.openSegment]
    if disk.files.count < 4 {
      kinds += disk.files.last?.isPack == false ? [.segment] : [.segment, .sortedPack]
    }
    var all: [ModelDisk] = []
    for kind in kinds {
      for percent: UInt64 in [0, 90, 100] {
        var longer = disk
        longer.add(kind, livePercent: percent)
        all += layouts(after: longer)
      }
    }
    return all
  }

  /// Whether a file is left that this situation must not leave.
  private func isUnfinished(_ disk: ModelDisk, _ situation: Situation, _ wait: DiskPlan?) -> Bool {
    zip(disk.files, disk.live).contains { file, live in
      switch situation {
      case .besieged, .withoutLinks: return live < file.packBytes
      case .smallReserve:
        guard case .wait(.space) = wait else { return live < file.packBytes }
        return live < file.packBytes && live + LogFile.packHeaderBytes <= disk.unused + disk.reserve
      case .low: return file.kind != .openSegment && 2 * live < file.packBytes
      case .stuckFloor:
        return live < file.packBytes && (file.isPack || disk.unused >= disk.checkpoint)
      case .cold: return !file.isPack || 2 * live < file.packBytes
      case .snapshot: return file.kind == .segment && file.last <= disk.terms.applied
      }
    }
  }

  @Test(arguments: Situation.allCases)
  func `no step exceeds its space, the steps end, and none is missing while the live records fit`(
    _ situation: Situation
  ) throws {
    let all = layouts(after: disk(situation))
    #expect(all.count == 1_641)
    for start in all {
      var disk = start
      do {
        let plans = try disk.run()
        if isUnfinished(disk, situation, plans.last) {
          throw ModelDisk.Breach(what: "too few steps: \(plans)")
        }
      } catch let breach as ModelDisk.Breach {
        throw ModelDisk.Breach(
          what: "\(breach.what); from \(start.files.map(\.kind)) with \(start.live)")
      }
    }
  }
}
