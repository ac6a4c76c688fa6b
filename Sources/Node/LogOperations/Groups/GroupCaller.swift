import GroupAccess
import LogGroup
import LogState

/// The client that calls a method of consumer groups.
package struct GroupCaller: Sendable {
  typealias Right = (action: String, object: String)

  let subject: String
  let permits: @Sendable (_ action: String, _ object: String) -> Bool
  private let cursorDenials: @Sendable () -> [String]

  /// Both functions ask the current access rules, on any thread.
  /// - Parameter cursorDenials: the names, and prefixes with their stars, for which a rule denies the action `cursor`.
  package init(
    subject: String, permits: @escaping @Sendable (_ action: String, _ object: String) -> Bool,
    cursorDenials: @escaping @Sendable () -> [String]
  ) {
    self.subject = subject
    self.permits = permits
    self.cursorDenials = cursorDenials
  }

  /// Checks rights now. The result checks them again when a queued command starts.
  @discardableResult
  func require(_ needed: [Right], in group: String) throws(OperationError) -> CallRights {
    let all: [Right] = [("group", group)] + needed
    let rights = CallRights(subject: subject) {
      all.first { !permits($0.action, $0.object) }
        .map { .denied(subject: subject, action: $0.action, object: $0.object) }
    }
    try rights.check()
    return rights
  }

  /// What it takes to create or move a group with this source.
  func rights(toMove source: GroupSource, in table: LogTable) -> [Right] {
    source.patterns.map { ("consume", $0) } + rights(toHold: source, in: table)
  }

  /// A group is a cursor on each log of its source. Only a rule for a whole prefix matches it with its star, but others
  /// may deny some of its logs. Takes time for each denial, not for each log.
  func rights(toHold source: GroupSource, in table: LogTable) -> [Right] {
    var objects = source.patterns
    guard !source.prefixes.isEmpty else { return objects.map { ("cursor", $0) } }
    if source.contains(GroupSource.defaultLog) { objects.append(GroupSource.defaultLog) }
    for denied in cursorDenials() where source.contains(denied) {
      if table[denied] != nil { objects.append(denied) }
      guard denied.hasSuffix("*") else { continue }
      table.forEach(String(denied.dropLast())) { log in
        objects.append(log.name)
        return false
      }
    }
    return objects.map { ("cursor", $0) }
  }
}
