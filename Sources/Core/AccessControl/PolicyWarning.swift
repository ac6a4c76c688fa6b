/// A valid line of a policy file that cannot do what it seems to. It keeps its literal meaning: any other could grant a right.
package struct PolicyWarning: Sendable, CustomStringConvertible {
  package let file: String
  package let line: Int
  package let problem: String
  /// False if the line may well be meant as it is, such as a member of a group that has no rules yet.
  package let isMistake: Bool

  package var description: String { "\(file):\(line): \(problem)" }
}
