extension Range where Bound: FixedWidthInteger {
  /// Binary search for the first number that matches; `upperBound` if none does. All numbers after a match must match, too.
  func firstMatch<Failure>(where fits: (Bound) throws(Failure) -> Bool) throws(Failure) -> Bound {
    var (low, high): (Bound, Bound) = (lowerBound, upperBound)
    while low < high {
      let middle: Bound = low + (high - low) / 2
      if try fits(middle) { high = middle } else { low = middle + 1 }
    }
    return low
  }
}
