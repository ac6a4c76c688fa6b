import ClientProgram
import DistlogClient
import JSON
import enum LogAPI.ByteCountText

extension JobDescription {
  /// A record as `consume --frame json` prints it.
  private struct Content: JSONConvertible {
    let jsonText: String

    init(_ record: Record) throws {
      var text = OutputBuffer()
      try record.withView { RecordJSON.write($0, headers: record.headers, to: &text) }
      jsonText = text.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }
  }

  /// Tables show the beginning of a longer value or error.
  private static let maxShown: Int = 200

  var title: String {
    "the job \(id.map { JSONText.quoted($0).escapingBidiControls + " " } ?? "")at offset \(offset)"
  }

  var sentence: String { "\(title) is \(stateText)" }

  private var stateText: String {
    state == .finished
      ? "finished: it was handled, cancelled or discarded, or it was a duplicate and never ran"
      : state.rawValue
  }

  func json() throws -> JSONObject {
    [
      "offset": offset, "id": id, "state": state.rawValue, "attempts": attempts, "error": error,
      "due": JSONTime(due), "changed": JSONTime(changed), "worker": worker.isEmpty ? nil : worker,
      "record": try record.map(Content.init),
    ]
  }

  var table: String {
    let rows: [[String]] = [
      ["offset", "\(offset)"], ["id", id ?? ""], ["state", stateText], ["worker", worker],
      ["written", Self.text(record?.timestamp ?? 0)], ["due", Self.text(due)],
      ["failed attempts", "\(attempts)"], ["changed", Self.text(changed)], ["error", error],
      ["value", record.map { Self.text($0.value) } ?? ""],
    ]
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    for row in rows where !row[1].isEmpty { table.add(row) }
    return table.text
  }

  static func table(of jobs: [JobDescription], in list: List) -> String {
    let detail: (title: String, text: (JobDescription) -> String) =
      switch list {
      case .dead: ("DIED", { text($0.changed) })
      case .running: ("WORKER", \.worker)
      case .retrying: ("DUE", { text($0.due) })
      }
    var table = Table([
      ("OFFSET", .right), ("ID", .left), ("ATTEMPTS", .right), (detail.title, .left),
      ("ERROR", .left),
    ])
    for job in jobs {
      table.add([
        "\(job.offset)", job.id ?? "-", "\(job.attempts)", detail.text(job), shortened(job.error),
      ])
    }
    return table.text
  }

  private static func text(_ time: UInt64) -> String { time == 0 ? "" : CalendarTime.format(time) }

  private static func text(_ value: [UInt8]) -> String {
    String(validating: value, as: UTF8.self).map(shortened)
      ?? "binary, \(ByteCountText.format(UInt64(value.count)))"
  }

  private static func shortened(_ text: String) -> String {
    text.dropFirst(maxShown).isEmpty ? text : text.prefix(maxShown) + "..."
  }
}
