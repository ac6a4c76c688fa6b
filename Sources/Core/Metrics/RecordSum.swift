/// A checksum of numbered records and their offsets, in any order. If the sums of acknowledged and of stored records are
/// equal, each record is at its acknowledged offset.
package struct RecordSum: Equatable, Sendable {
  package private(set) var count: UInt64 = 0
  private var sum: UInt64 = 0

  package init() {}

  package mutating func add(offset: UInt64, number: UInt64) {
    count &+= 1
    // The finalizer of SplitMix64, in which every input bit affects every output bit.
    var mixed = offset &* 0x9E37_79B9_7F4A_7C15 &+ number
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    sum &+= mixed ^ (mixed >> 31)
  }

  package mutating func add(_ other: RecordSum) {
    count &+= other.count
    sum &+= other.sum
  }
}
