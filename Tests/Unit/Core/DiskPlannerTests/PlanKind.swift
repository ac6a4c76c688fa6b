import DiskPlanner

/// A step or a wait without its files and numbers.
enum PlanKind: CaseIterable {
  case count, shrinkPack, shrinkSegment, compressPack, compressSegment, copyUnlimited, link, merge
  case compressInReserve, sweep, roll, remove, cut, settle
  case nothing, space, follower, fetch, entries, upgrade, upload, retry, nextRun

  init(_ plan: DiskPlan) {
    self =
      switch plan {
      case .step(.count, _): .count
      case .step(.copy(let file, .smaller), _): file.isPack ? .shrinkPack : .shrinkSegment
      case .step(.copy(let file, .noLarger), _): file.isPack ? .compressPack : .compressSegment
      case .step(.copy(_, .compressed), _): .compressInReserve
      case .step(.copy(_, .unlimited), _): .copyUnlimited
      case .step(.sweep, _): .sweep
      case .step(.link, _): .link
      case .step(.merge, _): .merge
      case .step(.roll, _): .roll
      case .step(.remove, _): .remove
      case .step(.cut, _): .cut
      case .step(.settle, _): .settle
      case .wait(.nothing): .nothing
      case .wait(.space): .space
      case .wait(.follower): .follower
      case .wait(.fetch): .fetch
      case .wait(.entries): .entries
      case .wait(.upgrade): .upgrade
      case .wait(.upload): .upload
      case .wait(.retry): .retry
      case .wait(.nextRun): .nextRun
      }
  }
}

extension DiskPlan {
  /// The number of the planner's rule that gives this step; nil for a wait.
  func rule(at pressure: CleaningPressure) -> Int? {
    guard case .step(let step, let reason) = self else { return nil }
    return switch reason {
    case .leftover, .goal: 1
    case .eviction: 2
    case .erasure: 3
    case .smallPacks: 5
    case .deadSegment, .deadPack: pressure >= .high ? 2 : 6
    case .checkpoints: pressure >= .high ? 2 : 7
    case .compression:
      if case .copy(_, .compressed) = step {
        9
      } else if case .copy(let file, _) = step, file.isPack {
        4
      } else {
        8
      }
    }
  }
}
