import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft

/// The entries in an AppendEntries message.
extension StoredFrames {
  /// Adds the terms and memberships in these frames to their request. Nil if they are invalid or do not fit the request.
  func describe(_ request: AppendRequest) -> AppendRequest? {
    var described: AppendRequest = AppendRequest(
      term: request.term, session: request.session, previous: request.previous,
      commit: request.commit)
    guard let first = headers.first else { return described }
    guard first.index == request.previous.index + 1, first.term >= request.previous.term,
      let last = headers.last, last.term <= request.term
    else { return nil }
    for (place, header) in headers.enumerated() {
      if described.runs.last?.term == header.term {
        described.runs[described.runs.count - 1].count += 1
      } else {
        described.runs.append(TermRun(term: header.term, count: 1))
      }
      if header.kind == .configuration {
        guard let entry = try? MembersEntry(serialized: body(place)) else { return nil }
        described.memberships.append(
          StoredMembership(index: header.index, membership: entry.membership))
      }
    }
    return described
  }

  /// The error for entries that only a later version supports, or that cannot be decoded; nil if there are none.
  func unreadableEntry(at featureLevel: UInt32) -> CommitLogError? {
    for (place, header) in headers.enumerated() where header.kind != .data {
      if let error = header.unknownKind { return error }
      if header.kind == .logs,
        let error = PendingEntry(header: header, body: control(place)).invalidRemoval
      {
        return error
      }
      if header.kind == .level, let entry = try? LevelEntry(serialized: body(place)),
        entry.level > featureLevel
      {
        return .laterVersion(what: "entry \(header.index)", level: entry.level)
      }
    }
    return nil
  }

  /// Nil if the parts of an entry are malformed.
  func pendingEntries() -> [PendingEntry]? {
    var entries: [PendingEntry] = []
    entries.reserveCapacity(headers.count)
    for (place, header) in headers.enumerated() {
      var entry = PendingEntry(header: header)
      if header.kind == .parts {
        guard let found = parts(place) else { return nil }
        entry.parts = found
      }
      if header.controlBytes > 0 { entry.body = control(place) }
      entries.append(entry)
    }
    return entries
  }
}
