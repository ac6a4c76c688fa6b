import LogAPI
import Replication

extension OperationError {
  init(_ why: GuardRefusal) {
    let (log, record): (String, String) = (why.log, "records[\(why.number)].headers")
    switch why.kind {
    case .keyConflict: self.init(conflict: "key", why, "a key of the guard has a newer record")
    case .tagConflict: self.init(conflict: "tag", why, "a tag of the guard has a newer record")
    case .idConflict, .duplicate:
      self.init(
        conflict: "id", why,
        "an id of this write belongs to a write that differs or is partly removed")
    case .idExists:
      self.init(
        reason: .idExists,
        "a write with these ids, keys and values is stored, at offset \(why.number) of the log \"\(log)\", but it has other "
          + "headers, or its other records are gone: nothing was written",
        metadata: [("log", log), ("offset", "\(why.number)"), ("term", "id")])
    case .repeatedID:
      // No conflict, because a client would read again and repeat the write for ever.
      self.init(
        reason: .invalidArgument,
        "records[].headers: two records for the log \"\(log)\" have the same id: give it to only one",
        metadata: [("log", log), ("term", "id")])
    case .restored, .recreated, .removed, .erased: self.init(stale: why, "nothing was written")
    case .beyondEnd:
      let ends: ArraySlice<UInt64> = why.numbers.dropFirst()
      self = .offsetOutOfRange(offset: why.number, available: (ends.min() ?? 0)..<(ends.max() ?? 0))
    case .notIndexed:
      let remedy: String =
        log == LogName.default
        ? "name another log, created with `--index on`"
        : "run `distlog-client log set \(log) --index on`"
      self.init(
        reason: .notIndexed,
        "a guard needs an index, and the log \"\(log)\" has none: \(remedy)",
        metadata: [("log", log)])
    case .uncheckedID:
      self = .invalid(
        record,
        "an indexed log takes the header distlog-id only in single calls, not on ProduceStream: use Produce"
      )
    case .tooManyTags: self = .invalid(record, "more than 8 headers distlog-tag")
    case .tooManyIDs: self = .invalid(record, "more than one header distlog-id")
    case .compacted:
      self = .invalid(
        record, "the log \"\(log)\" is compacted, so its index cannot have tags or ids: use keys")
    case .searchAgain: self.init(.unsearched("the log has changed meanwhile"))
    }
  }

  private init(conflict term: String, _ why: GuardRefusal, _ text: String) {
    self.init(
      reason: .conflict,
      "\(text), at offset \(why.number) of the log \"\(why.log)\": nothing was written",
      metadata: [("log", why.log), ("offset", "\(why.number)"), ("term", term)])
  }

  /// For a read that was to go on after a guard.
  init(staleStart why: GuardRefusal) { self.init(stale: why, "read the history from its start") }

  private init(stale why: GuardRefusal, _ consequence: String) {
    let (cause, text): (String, String) =
      switch why.kind {
      case .restored: ("restored", "the cluster was restored or recovered")
      case .recreated:
        ("recreated", "it is from another log, or one that was deleted and created again")
      case .removed: ("removed", "records after its offset were removed")
      default: ("erased", "records that it may cover were erased")
      }
    self.init(
      reason: .guardStale,
      "the guard for the log \"\(why.log)\" cannot be checked, because \(text): \(consequence)",
      metadata: [("log", why.log), ("cause", cause)])
  }
}
