/// How many logs or cursors each subject has. Those without a recorded creator count for nobody.
package struct SubjectCounts: Sendable, Equatable {
  /// By the bytes of the name, as the access rules compare it.
  private var counts: [[UInt8]: Int] = [:]

  package subscript(subject: String) -> Int { counts[Array(subject.utf8)] ?? 0 }

  package mutating func add(_ number: Int, to subject: String) {
    guard !subject.isEmpty else { return }
    let sum = self[subject] + number
    counts[Array(subject.utf8)] = sum == 0 ? nil : sum
  }

  mutating func subtract(_ other: SubjectCounts) {
    for (subject, number) in other.counts {
      let rest: Int = (counts[subject] ?? 0) - number
      counts[subject] = rest == 0 ? nil : rest
    }
  }
}
