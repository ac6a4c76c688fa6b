import JSON
import Jobs
import LogAPI
import LogOperations
import Protobuf

/// The members "id", "delay" and "at" of a record, which stand for the headers of a job.
extension RecordLines {
  /// Removes those members. If there are any, the record's log must be a queue; for "id" alone, an indexed log will do.
  static func takeJobHeaders(from members: inout JSONMembers)
    throws(OperationError) -> [Header]
  {
    var headers: [Header] = []
    for (member, name) in [
      ("id", JobHeaders.idName), ("delay", JobHeaders.delayName), ("at", JobHeaders.atName),
    ] {
      guard let part = members.remove(member)?.unlessNull else { continue }
      let isNumberedID: Bool = member == "id" && part.decimal != nil
      let isString: Bool = member == "id" ? !isNumberedID : part.isString
      var text: String = isString ? try part.string() : String(decoding: part.bytes, as: UTF8.self)
      do throws(JobTimeParser.Refusal) {
        let parser: JobTimeParser = .json
        if member == "delay" {
          text = JobTimeParser.header(for: try parser.delay(text, isSeconds: !isString))
        } else if member == "at" {
          text = CalendarTime.format(try parser.time(text))
        }
      } catch {
        throw .badRequest(error.text)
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
    throw .badRequest("the record is invalid: \(flaw)")
  }
}
