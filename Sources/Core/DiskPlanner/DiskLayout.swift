/// All that the planner knows: a log's files, what is live in them, and the space.
package struct DiskLayout: Sendable {
  /// The sizes of checkpoints. Each segment has one, which goes with it.
  package struct Checkpoints: Sendable {
    /// The size that one of the current state would have.
    package var current: UInt64 = 0
    /// The one before the floor.
    package var oldest: UInt64 = 0
    package var largestLater: UInt64 = 0
    /// Whether a later state stands in for the oldest one. A repair cannot cut the log before that state.
    package var hasStandIn: Bool = false
  }

  /// A leader keeps so many more segments for a follower that catches up.
  static let segmentsForFollowers: UInt64 = 16

  package var terms: DiskTerms
  /// The local packs in order, then the segments that have entries.
  package var files: [LogFile]
  package let coverage: PackCoverage
  package var room: DiskRoom
  package var checkpoints: Checkpoints = .init()
  /// The size of all live records, as they were appended.
  package var liveBytes: UInt64 = 0
  /// Whether the oldest segment was last written `storage.packAfter` ago; nil if segments are not compressed.
  package var isOldestCold: Bool?
  /// Whether live records lie in or before the oldest segment, so that retention will not remove it.
  package var isOldestPinned: Bool = true
  /// Whether live records may be missing before the floor, without a gap to say so. The first pack would hide that.
  package var mayLackRecords: Bool = false
  /// Whether the leader has yet to store what only the links of unsorted packs tell, after an upgrade.
  package var awaitsUpgrade: Bool = false
  /// Whether the disk was nearly full, and half-dead files may be left. All of a deleted log's space comes back then.
  package var isSweeping: Bool = false
  /// Entries for which compressing or merging has given a larger pack.
  package var futile: Set<ClosedRange<UInt64>> = []
  /// Entries for which a copy of the size `compressed` has freed too little, or has lacked space, since space became low.
  package var incompressible: Set<ClosedRange<UInt64>> = []
  /// Whether this run has failed to remove or close a segment. The packs may make the space for it.
  private(set) var isFloorStuck: Bool = false
  private(set) var hasHardLinks: Bool = true
  private var countedBytes: UInt64 = 0

  package init(_ terms: DiskTerms, files: [LogFile], coverage: PackCoverage, room: DiskRoom) {
    (self.terms, self.files, self.coverage, self.room) = (terms, files, coverage, room)
  }

  /// Notes what a step has found out. Returns false if it has written: the next step needs a new run, and a new layout.
  package mutating func goesOn(after outcome: DiskStep.Outcome) -> Bool {
    switch outcome {
    case .done, .tooLarge: return false
    case .counted(let file, let bytes):
      if let place = files.firstIndex(of: file) { files[place].live = .counted(bytes) }
      countedBytes += file.rawBytes
    case .noHardLinks: hasHardLinks = false
    case .stuck: isFloorStuck = true
    }
    return true
  }

  /// False once a run has counted its share. Files whose records keep dying must not hold up retention, or other steps.
  var mayCount: Bool { countedBytes < (wantsSpace ? 4 : 1) * terms.segmentBytes }

  package var bytes: UInt64 { files.reduce(0) { $0 + $1.bytes } }

  /// Whether all files are searched for dead records. Otherwise there is time to look at a few in turn.
  package var wantsSpace: Bool {
    terms.mayPack && (terms.pressure > .none || isSweeping || exceedsTwiceTheLive(bySegments: 3))
  }

  func exceedsTwiceTheLive(bySegments count: UInt64) -> Bool {
    bytes > 2 * liveBytes + count * terms.segmentBytes
  }

  /// The first entry that stays in a segment for a follower, and is neither compressed nor evicted.
  var keptForFollowers: UInt64 {
    files.count { $0.kind == .segment } < Self.segmentsForFollowers ? terms.needed : .max
  }
}
