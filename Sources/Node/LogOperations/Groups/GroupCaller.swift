import GroupAccess
import LogGroup
import LogState

/// The client that calls a method of consumer groups.
package struct GroupCaller: Sendable {
  typealias Right = (action: String, object: String)

  let subject: String
  let permits: @Sendable (_ action: String, _ object: String) -> Bool

  /// - Parameter permits: asks the current access rules. Any thread.
  package init(
    subject: String, permits: @escaping @Sendable (_ action: String, _ object: String) -> Bool
  ) {
    self.subject = subject
    self.permits = permits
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
}

extension GroupSource {
  /// What it takes to move a group with this source. Only a rule for all of its logs matches a prefix with its star.
  var rights: [GroupCaller.Right] { patterns.flatMap { [("consume", $0), ("cursor", $0)] } }

  /// The same, and what it takes to begin to hold the records of its logs: a rule may deny that for some of a prefix.
  func rights(toHold table: LogTable) -> [GroupCaller.Right] {
    let names = logs(in: table).map(\.name) + (contains(Self.defaultLog) ? [Self.defaultLog] : [])
    return rights + names.map { ("cursor", $0) }
  }
}
