import GroupCoordinator
import Indexing
import LogAPI
import LogOperations
import LogState
import ReplicaAccess

/// The logs that an erasure has to search, as of one entry: those that its name or pattern stands for, and those that may have
/// their dead letters, or letters of those letters.
struct ErasureScope {
  struct Target {
    let name: String
    let applied: AppliedLog
    /// Nil for the default log.
    let log: NamedLog?
    /// If false, the request does not name the log, and only letters go.
    let isNamed: Bool
    /// Whether the caller may truncate it.
    let isPermitted: Bool

    /// Nil if the log is deleted.
    init?(_ id: UInt64, in state: CommittedLogs, isNamed: Bool, for caller: Requester) {
      guard let applied = state.applied(id) else { return nil }
      self.applied = applied
      self.isNamed = isNamed
      log = state.named[id: id]
      name = log?.name ?? LogName.default
      isPermitted = caller.permits("truncate", name)
    }

    var id: UInt64 { applied.id }
    /// The name by which a client can use its offsets.
    var shownName: String { LogName.explicit(name, among: log?.partitions ?? 0) }
  }

  private(set) var targets: [Target] = []
  /// Those that the request names and that have records, but which the caller may not truncate. They are not searched, because
  /// the result would tell whose records they have.
  private(set) var denied: [String] = []
  /// The names of the logs that may have letters.
  private var holders: Set<String> = []
  /// The name or prefix in the request.
  private let pattern: String

  init(_ pattern: String, in state: CommittedLogs, _ routes: LetterRoutes, for caller: Requester)
    throws(OperationError)
  {
    self.pattern = pattern
    func target(_ id: UInt64, isNamed: Bool) -> Target? {
      Target(id, in: state, isNamed: isNamed, for: caller)
    }
    let named: [Target] = Self.ids(of: pattern, in: state).compactMap { target($0, isNamed: true) }
    targets = named.filter(\.isPermitted)
    denied = named.filter {
      !$0.isPermitted && $0.log?.records ?? UInt64($0.applied.offsets.count) > 0
    }
    .map(\.name)
    // The letters of a deleted log outlast it.
    let hasDeleted: Bool = state.deletions.names.contains {
      isNamed($0) && caller.permits("truncate", $0) && !routes.logs(withLettersOf: $0).isEmpty
    }
    guard !targets.isEmpty || hasDeleted else {
      guard named.isEmpty,
        pattern.hasSuffix("*") || caller.permits("truncate", LogName.meant(by: pattern))
      else { throw .aclDenied(subject: caller.subject, action: "truncate", object: pattern) }
      // A typing error would look like success.
      guard pattern.hasSuffix("*") else { throw .noSuchLog(pattern) }
      throw OperationError(
        reason: .logNotFound, "no log matches \"\(pattern)\"", metadata: [("log", pattern)])
    }
    var known: Set<UInt64> = Set(named.map(\.id))
    var sources: ArraySlice<String> = [pattern]
    while let source = sources.popFirst() {
      for holder in routes.logs(withLettersOf: source).compactMap({ target($0, isNamed: false) })
      where holders.insert(holder.name).inserted {
        sources.append(holder.name)
        if known.insert(holder.id).inserted { targets.append(holder) }
      }
    }
  }

  private static func ids(of pattern: String, in state: CommittedLogs) -> [UInt64] {
    guard pattern.hasSuffix("*") else {
      let stored: String = LogName.meant(by: pattern)
      guard let log = state.named[stored] else { return LogName.isDefault(stored) ? [0] : [] }
      return (LogName.isPlain(pattern) ? state.named.partitions(of: log) : [log]).map(\.id)
    }
    let prefix = String(pattern.dropLast())
    guard LogName.isLogPrefix(prefix) else { return [] }
    var ids: [UInt64] = LogName.default.hasPrefix(prefix) ? [0] : []
    state.named.forEach(prefix) { log in
      ids.append(log.id)
      return true
    }
    return ids
  }

  func mayHaveLetters(_ target: Target) -> Bool { holders.contains(target.name) }

  /// Whether a record is a letter that may be a copy of a record in the logs that the request names. A letter of 2.0 remembers
  /// only two logs, so one counts that may have passed more.
  func mayBeCopy(_ hit: ErasureSearch.Hit) -> Bool {
    let origins: [DeadLetter.Origin] = hit.origins
    return origins.contains { isNamed($0.log) && !denied.contains($0.log) }
      || origins.count == 2 && holders.contains(origins[1].log)
  }

  /// Whether the request names a log, which may no longer exist.
  private func isNamed(_ log: String) -> Bool {
    if pattern.hasSuffix("*") { return log.hasPrefix(pattern.dropLast()) }
    return LogName.isPlain(pattern)
      ? LogName.topic(of: log) == pattern : LogName.canonical(log) == LogName.canonical(pattern)
  }
}
