internal import LogAPI

/// Identifies a record of a group's source in errors and events.
struct RecordName: Sendable, CustomStringConvertible {
  let log: String
  let offset: UInt64

  var description: String { "offset \(offset) of \"\(log)\"" }
}

extension GroupBatch {
  /// nil if the record is malformed.
  func name(of entry: Entry) -> RecordName? {
    try? withRecord(entry) { RecordName(log: logs[entry.log], offset: $0.offset) }
  }
}

extension DistlogError {
  static func handlerStuck(_ message: String) -> DistlogError {
    DistlogError(
      .client, reason: .handlerStuck, message,
      hint: "restart the worker, and give the handler's calls a timeout")
  }

  func naming(_ record: RecordName?, inGroup group: String) -> DistlogError {
    guard let record else { return self }
    var error: DistlogError = self
    error.message += " (group \"\(group)\", \(record))"
    error.metadata["record_log"] = record.log
    error.metadata["record_offset"] = "\(record.offset)"
    return error
  }

  func isAbout(log: String) -> Bool {
    (metadata["log"] ?? metadata["object"]).map { $0 == log } ?? message.contains("\"\(log)\"")
  }
}
