internal import DistlogClient
internal import JSON

/// The variables in which the command of `--exec` finds what a record has beside its value.
struct RecordVariables {
  /// Linux refuses a variable of more than 128 KiB.
  static let maxBytes: Int = 64 << 10

  private(set) var values: [String: String]
  /// Whether the headers are left out for their size.
  private(set) var lacksHeaders: Bool = false

  init(_ work: some CommandWork) {
    values = [
      "RECORD_LOG": work.log, "RECORD_OFFSET": "\(work.record.offset)",
      "RECORD_KEY": Self.text(work.record.key), "RECORD_ATTEMPT": "\(work.attempt)",
    ].merging(work.ownVariables) { $1 }
    if work.record.isTombstone { values["RECORD_TOMBSTONE"] = "1" }
    let list: String = "[" + work.record.headers.map(Self.json).joined(separator: ",") + "]"
    lacksHeaders = list.utf8.count > Self.maxBytes
    guard !lacksHeaders else { return }
    values["RECORD_HEADERS"] = list
    for header in work.record.headers {
      let name: [Character] = header.name.map {
        $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_"
      }
      values["RECORD_HEADER_" + String(name).uppercased()] = Self.text(header.value)
    }
  }

  static func text(_ bytes: [UInt8]) -> String {
    bytes.contains(0) || bytes.count > maxBytes
      ? "" : String(validating: bytes, as: UTF8.self) ?? ""
  }

  private static func json(_ header: Record.Header) -> String {
    var object: JSONObject = JSONObject()
    object.set("name", header.name)
    if header.hasNullValue { object.set("hasNullValue", true) }
    object.set("value", base64: header.value)
    return object.text
  }
}
