/// A violated invariant, for checks that have no `Oracle`.
struct Breach: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
