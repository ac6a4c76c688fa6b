import LogAPI
import LogState
import ReplicaAccess

/// The logs that the name or pattern of an erasure stands for, as of one entry.
struct ErasureScope {
  private(set) var logs: [NamedLog] = []
  /// Those that match a pattern and have records, but that no erasure changes.
  private(set) var skipped: [String] = []

  /// Throws unless the caller may truncate them all: an erasure that left some out would look complete.
  init(_ name: String, in state: CommittedLogs, for caller: Requester) throws(OperationError) {
    func require(_ log: String) throws(OperationError) {
      guard !caller.permits("truncate", log) else { return }
      throw .aclDenied(subject: caller.subject, action: "truncate", object: name)
    }
    guard name.hasSuffix("*") else {
      let stored: String = LogName.meant(by: name)
      try require(stored)
      guard !LogName.isDefault(stored) else {
        throw .permanentLog(
          field: "log", cannot: "lose single records; truncate it, and run `erase --deleted`")
      }
      guard let log = state.named[stored] else { throw .noSuchLog(name) }
      guard !log.isQueue else {
        throw OperationError(
          reason: .isAQueue,
          "\"\(name)\" is a queue: remove jobs with `distlog-client queue cancel`, and then their bytes with `erase --deleted`",
          metadata: [("log", name)])
      }
      logs = LogName.isPlain(name) ? state.named.partitions(of: log) : [log]
      for partition in logs { try require(partition.name) }
      return
    }
    let prefix: String = String(name.dropLast())
    guard LogName.isLogPrefix(prefix) else { throw .noSuchLog(name) }
    let hasDefault: Bool =
      LogName.default.hasPrefix(prefix) && caller.permits("truncate", LogName.default)
    if hasDefault, state.defaultStart < state.defaultEnd { skipped.append(LogName.default) }
    var matching: [NamedLog] = []
    state.named.forEach(prefix) { log in
      matching.append(log)
      return true
    }
    // A typing error would look like success, too.
    guard hasDefault || !matching.isEmpty else {
      throw OperationError(
        reason: .logNotFound, "no log matches \"\(name)\"", metadata: [("log", name)])
    }
    for log in matching { try require(log.name) }
    logs = matching.filter { !$0.isQueue }
    skipped += matching.filter { $0.isQueue && $0.records > 0 }.map(\.name)
  }
}
