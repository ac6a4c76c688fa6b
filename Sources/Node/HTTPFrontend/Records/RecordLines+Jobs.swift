import Jobs
import LogAPI
import LogOperations
import Protobuf

/// The members "id", "delay" and "at" of a record, which stand for the headers of a job.
extension RecordLines {
  /// Removes those members. If there are any, the record's log must be a queue.
  static func takeJobHeaders(from members: inout [String: JSONPart]) throws(OperationError)
    -> [Header]
  {
    var headers: [Header] = []
    for (member, name) in [
      ("id", JobHeaders.idName), ("delay", JobHeaders.delayName), ("at", JobHeaders.atName),
    ] {
      guard let part = members.removeValue(forKey: member)?.unlessNull else { continue }
      let text: String =
        switch member {
        case "delay" where !part.isString: try delay(part)
        case "id" where part.decimal != nil: String(decoding: part.bytes, as: UTF8.self)
        default: try part.string()
        }
      headers.append(header(name, Array(text.utf8)))
    }
    return headers
  }

  /// Throws if a queue would refuse a record with these headers.
  static func checkJob(_ headers: [Header]) throws(OperationError) {
    var record = Record()
    record.headers = headers
    guard let flaw = record.serialized().withUnsafeBytes({ JobHeaders($0).flaw }) else { return }
    throw .badRequest("the job is invalid: \(flaw)")
  }

  private static func delay(_ part: JSONPart) throws(OperationError) -> String {
    guard let seconds = part.decimal, (0...3e9).contains(seconds) else {
      throw part.wrong("must be a number of seconds from 0 to 3e9, or a text such as \"10m\"")
    }
    // No job begins early.
    return "\((UInt64((seconds * 1e6).rounded()) + 999) / 1_000)ms"
  }
}
