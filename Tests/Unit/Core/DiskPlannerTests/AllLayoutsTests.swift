import DiskPlanner
import Testing

/// Every row of up to five packs and segments, of which each is dead, mostly live or all live.
@Suite struct AllLayoutsTests {
  private func layouts(after disk: ModelDisk, maxFiles: Int) -> [ModelDisk] {
    if disk.files.last?.kind == .openSegment { return [disk] }
    var kinds: [LogFile.Kind] = [.openSegment]
    if disk.files.count < maxFiles - 1 {
      kinds += disk.files.last?.isPack == false ? [.segment] : [.segment, .sortedPack]
    }
    var all: [ModelDisk] = []
    for kind in kinds {
      for percent: UInt64 in [0, 90, 100] {
        var longer = disk
        longer.add(kind, livePercent: percent)
        all += layouts(after: longer, maxFiles: maxFiles)
      }
    }
    return all
  }

  @Test(arguments: Situation.all)
  func `no step exceeds its space, the steps end, and none is missing while the live records fit`(
    _ situation: Situation
  ) throws {
    var empty = ModelDisk()
    situation.prepare(&empty)
    let all = layouts(after: empty, maxFiles: situation.maxFiles)
    #expect(all.count == [3: 102, 4: 426, 5: 1_641][situation.maxFiles])
    var (rules, kinds) = (situation.rules, situation.plans)
    for start in all {
      var disk = start
      do {
        let plans = try disk.run()
        guard situation.isFinished(disk, plans) else {
          throw ModelDisk.Breach(what: "the wrong steps: \(plans)")
        }
        for plan in rules.isEmpty && kinds.isEmpty ? [] : plans {
          if let rule = plan.rule(at: disk.terms.pressure) { rules.remove(rule) }
          kinds.remove(PlanKind(plan))
        }
      } catch let breach as ModelDisk.Breach {
        throw ModelDisk.Breach(
          what: "\(breach.what); from \(start.files.map(\.kind)) with \(start.live)")
      }
    }
    #expect(rules.isEmpty, "rules that were not reached")
    #expect(kinds.isEmpty, "steps and waits that were not reached")
  }

  @Test func `the situations reach every rule, step and wait`() {
    #expect(Set(Situation.all.flatMap(\.rules)) == Set(1...9))
    // Only eviction waits for an upload.
    #expect(Set(Situation.all.flatMap(\.plans) + [.upload]) == Set(PlanKind.allCases))
  }
}
