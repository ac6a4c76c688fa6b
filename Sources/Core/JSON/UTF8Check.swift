/// Checks UTF-8 with an automaton for table 3-7 of the Unicode Standard. Unlike the standard library's check, it has no branch
/// for each character, which mixed scripts would mispredict.
///
/// The table has one word for each byte, with that byte's next state for every state. A state is the position of its six bits
/// in such a word, so a step is a single shift.
enum UTF8Check {
  /// The states named after a byte allow only some of the continuation bytes next.
  private enum State: UInt64 {
    case invalid, complete, lacksOne, lacksTwo, lacksThree, afterE0, afterED, afterF0, afterF4

    var shift: UInt64 { 6 * rawValue }
  }

  private static let steps: [UInt64] = {
    let rules: [(from: State, bytes: ClosedRange<Int>, to: State)] = [
      (.complete, 0x00...0x7F, .complete), (.complete, 0xC2...0xDF, .lacksOne),
      (.complete, 0xE0...0xE0, .afterE0), (.complete, 0xE1...0xEC, .lacksTwo),
      (.complete, 0xED...0xED, .afterED), (.complete, 0xEE...0xEF, .lacksTwo),
      (.complete, 0xF0...0xF0, .afterF0), (.complete, 0xF1...0xF3, .lacksThree),
      (.complete, 0xF4...0xF4, .afterF4),
      (.afterE0, 0xA0...0xBF, .lacksOne), (.afterED, 0x80...0x9F, .lacksOne),
      (.afterF0, 0x90...0xBF, .lacksTwo), (.afterF4, 0x80...0x8F, .lacksTwo),
      (.lacksThree, 0x80...0xBF, .lacksTwo), (.lacksTwo, 0x80...0xBF, .lacksOne),
      (.lacksOne, 0x80...0xBF, .complete),
    ]
    var table: [UInt64] = Array(repeating: 0, count: 256)
    for rule in rules {
      for byte in rule.bytes { table[byte] |= rule.to.shift << rule.from.shift }
    }
    return table
  }()

  static func isValid(_ text: UnsafeRawBufferPointer) -> Bool {
    guard let start = text.baseAddress else { return true }
    let count: Int = text.count
    var position: Int = start.firstMark(from: 0, to: count) { $0.nonASCII }
    if position == count { return true }
    return steps.withUnsafeBufferPointer { steps in
      var state: UInt64 = State.complete.shift
      func step(_ bytes: Int) {
        for place in 0..<bytes { state = steps[Int(text[position &+ place])] &>> state }
        position += bytes
      }
      while count - position >= 16, state & 63 != State.invalid.shift {
        step(16)
        guard state & 63 == State.complete.shift else { continue }
        position = start.firstMark(from: position, to: count) { $0.nonASCII }
      }
      step(min(16, count - position))
      return state & 63 == State.complete.shift
    }
  }
}
