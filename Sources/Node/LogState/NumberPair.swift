/// A key of two numbers.
struct NumberPair: Comparable, Keyed {
  let major: UInt64
  let minor: UInt64

  init(_ major: UInt64, _ minor: UInt64) { (self.major, self.minor) = (major, minor) }

  var key: NumberPair { self }

  static func < (left: NumberPair, right: NumberPair) -> Bool {
    left.major == right.major ? left.minor < right.minor : left.major < right.major
  }
}
