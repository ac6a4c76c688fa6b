/// Why a text is not a cron expression.
package struct CronError: Error, Equatable {
  package let message: String
}

/// One of the five fields of a cron expression.
struct CronField: Hashable {
  /// Bit n is set if the field matches n.
  private var bits: UInt64 = 0
  /// Debian's cron looks only at the first character, so `*/2` counts.
  let hasStar: Bool

  /// - Parameter names: stand for the values from the start of `range` on.
  init(
    _ text: Substring, called title: String, in range: ClosedRange<Int>, names: [Substring] = []
  ) throws(CronError) {
    func failure(_ cause: String) -> CronError {
      CronError(message: "the cron expression's \(title) \"\(text)\" \(cause)")
    }
    func value(_ word: Substring, from lowest: Int) throws(CronError) -> Int {
      // Sunday has two numbers, and is 7 at the end of `fri-sun`.
      let named = zip(range, names).filter { $1 == word }.map(\.0)
      let number = word.first == "+" ? nil : Int(word)
      if let found = named.first(where: { $0 >= lowest }) ?? named.first ?? number,
        range.contains(found)
      {
        return found
      }
      let orName = names.first.map { ", or a name such as \($0)" } ?? ""
      throw failure(
        "needs a number from \(range.lowerBound) to \(range.upperBound)\(orName), not \"\(word)\"")
    }
    hasStar = text.first == "*"
    for item in text.lowercased().split(separator: ",", omittingEmptySubsequences: false) {
      let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
      let ends = parts[0].split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
      guard let step = parts.count == 2 ? Int(parts[1]) : 1, (1...range.count).contains(step)
      else { throw failure("needs a step from 1 to \(range.count), not \"\(parts[1])\"") }
      var first = range.lowerBound
      var last = range.upperBound
      if parts[0] != "*" {
        first = try value(ends[0], from: first)
        // A single value with a step, as in `5/15`, runs to the field's end.
        if ends.count == 2 || parts.count == 1 {
          last = try value(ends[ends.count - 1], from: first)
        }
      }
      guard first <= last else { throw failure("has a range that ends before it starts") }
      for number in stride(from: first, through: last, by: step) { bits |= 1 << number }
    }
  }

  func contains(_ value: Int64) -> Bool { bits >> value & 1 == 1 }

  /// The lowest match from `value` on.
  func first(from value: Int64) -> Int64? {
    bits >> value == 0 ? nil : value + Int64((bits >> value).trailingZeroBitCount)
  }
}
