import ClusterProtocol
import CommitLog
import Protobuf

/// What an entry says about named logs, cursors and transactions.
struct DecodedEntry {
  let term: UInt64
  let logs: LogChanges
  let cursors: CursorsEntry

  init(_ entry: Oracle.Fingerprint, _ body: [UInt8]) {
    let kind: FrameKind = FrameKind(rawValue: entry.kind)
    term = entry.term
    logs = LogChanges(of: kind, body)
    cursors = (kind == .cursors ? try? CursorsEntry(serialized: body) : nil) ?? CursorsEntry()
  }
}

extension Oracle {
  /// The committed entry with this index.
  func entry(_ index: UInt64) -> DecodedEntry {
    DecodedEntry(committed[Int(index - 1)], bodies[index] ?? [])
  }
}
