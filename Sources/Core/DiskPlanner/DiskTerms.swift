/// What the settings and the cluster allow a server to do to its files, and what they ask of it.
package struct DiskTerms: Sendable {
  /// Whether packing is on, all members know packs, and retention alone may not free all that is dead.
  package var mayPack: Bool = false
  /// Whether all members know packs that are whole segments.
  package var mayLink: Bool = false
  /// Whether packing is on, and all members know sorted packs.
  package var mayCompress: Bool = false
  package var pressure: CleaningPressure = .none
  /// The last entry that this server has applied.
  package var applied: UInt64 = 0
  /// A later entry, if a follower that is too full to reach it cleans by the leader's state at that entry.
  package var ahead: UInt64?
  /// Packs have to replace the entries up to this one, for a snapshot or a repair; 0 if not.
  package var goal: UInt64 = 0
  /// The last entry of a damaged segment that the other servers have packed.
  package var damaged: UInt64 = 0
  /// The entry of a sweep that this server has to do; 0 if there is none.
  package var sweep: UInt64 = 0
  /// The first entry that a follower still needs.
  package var needed: UInt64 = .max
  /// The last entry that this server can expect to evict soon, if it needs the space.
  package var lastEvictable: UInt64 = 0
  /// The setting `storage.segmentBytes`.
  package let segmentBytes: UInt64
  /// The open segment is not closed to free less than this.
  package var leastGainOfRoll: UInt64 = 0

  package init(segmentBytes: UInt64) { self.segmentBytes = segmentBytes }
}
