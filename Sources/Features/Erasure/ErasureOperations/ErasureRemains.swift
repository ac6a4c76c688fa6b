import LogAPI
import LogOperations

/// What an erasure has had to leave, and the steps that remove it. Each piece of advice completes "the erasure has erased so many
/// records, but".
struct ErasureRemains {
  private enum Cause: Hashable {
    case unsearched
    case records(log: UInt64)
    case schedule(String, queue: String)
  }

  /// The most logs, and pieces of advice, that a response has.
  private static let maxShown: Int = 20

  private var items: [Cause: (logs: [String], advice: String)] = [:]

  var isEmpty: Bool { items.isEmpty }
  var logs: [String] { Array(Set(items.values.flatMap(\.logs)).sorted().prefix(Self.maxShown)) }

  var advice: [String] {
    let all: [String] = Set(items.values.map(\.advice)).sorted()
    guard all.count > Self.maxShown else { return all }
    return all.prefix(Self.maxShown) + [
      "has left more in \(all.count - Self.maxShown) other places"
    ]
  }

  /// Notes logs that were not searched. Of those, the caller learns only the names that it may know.
  mutating func deny(_ logs: [String], to caller: Requester, among pattern: String) {
    guard !logs.isEmpty else { return }
    let known: [String] = Array(
      logs.filter { caller.permits("describe", $0) }.prefix(Self.maxShown))
    let rest: [String] = known.count < logs.count ? ["other logs that match \"\(pattern)\""] : []
    items[.unsearched] = (
      known.isEmpty ? [pattern] : known,
      "has not searched \((known + rest).joined(separator: ", ")): \(caller.subject) lacks the right `truncate` there"
    )
  }

  /// Notes records in the default log, or in a log that the caller may not truncate.
  mutating func leave(_ finding: ErasureFinding, for caller: Requester) {
    let name: String = finding.target.shownName
    let advice: String =
      finding.target.isPermitted
      ? "the log default has such records, and cannot lose single ones: `distlog-client log truncate default --before "
        + "\(finding.end)` deletes them with all earlier ones. Then erase again"
      : "dead letters or earlier values of such records remain in \(name): \(caller.subject) lacks the right `truncate` there. "
        + "With that right, erase their key or tag from \(name)"
    items[.records(log: finding.target.id)] = ([name], advice)
  }

  mutating func leave(_ finding: ErasureFinding, heldBy transaction: String?) {
    let name: String = finding.target.shownName
    let holder: String = transaction.map { "the transaction \"\($0)\"" } ?? "a transaction"
    items[.records(log: finding.target.id)] = (
      [name], "\(holder) holds back such records in \(name): erase again when it has ended"
    )
  }

  mutating func leave(schedule: String, of queue: String) {
    items[.schedule(schedule, queue: queue)] = (
      [queue],
      "a schedule goes on to add such jobs: run `distlog-client queue schedule delete \(queue) \(schedule)`, and erase again"
    )
  }
}
