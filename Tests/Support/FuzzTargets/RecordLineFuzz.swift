import Foundation
import JSON
import LogAPI
import TextFormats

/// Compares the readers and writers of text that work on words and tables with plain ones: `SimpleRecordLine` with `JSONValue`,
/// and UTF-8, base64 and quoting with the standard library and Foundation.
enum RecordLineFuzz {
  static let seeds: [[UInt8]] = [
    #"{"key":"aw==","value":"dg=="}"#,
    #"{"offset":0,"timestamp":"2030-01-31T12:00:00.5+01:00","key":"aw==","term":1,"value":"dg"}"#,
    #"{"offset":0,"time":"2030-01-31T12:00:00Z","key":{"encoding":"text","value":"k"},"encoding":"json","value":[1,{}]}"#,
    #"{ "encoding": "text", "value": "\#(String(repeating: "größe 日本語 😀 plain words ", count: 9))" }"#,
    #"{"value":"a\u00e9\n\"\ud83d\ude00"}"#, String(repeating: "QUJD+/90", count: 12) + "QQ==",
  ].map { Array($0.utf8) }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    try checkText(input.rest)
    try checkBase64(input.rest)
    try checkLine(input.rest)
  }

  private static func checkText(_ bytes: UnsafeRawBufferPointer) throws(FuzzFinding) {
    let text: String = String(decoding: bytes, as: UTF8.self)
    try require(bytes.isUTF8 == text.utf8.elementsEqual(bytes), "the check of UTF-8 is wrong")
    try require(bytes.firstControl() == bytes.firstIndex { $0 < 0x20 }, "another control is first")
    var quoted: OutputBuffer = OutputBuffer(capacity: 0)
    quoted.appendQuoted(bytes)
    let read: JSONValue? = quoted.withUnsafeBytes { try? JSONValue(parsing: $0) }
    try require(utf8(of: read) == Array(text.utf8), "a string changes by being quoted and read")
  }

  private static func checkBase64(_ bytes: UnsafeRawBufferPointer) throws(FuzzFinding) {
    var buffer: OutputBuffer = OutputBuffer(capacity: 0)
    buffer.appendBase64(bytes)
    let text: [UInt8] = buffer.withUnsafeBytes { Array($0) }
    try require(text.elementsEqual(Data(bytes).base64EncodedData()), "the base64 is wrong")
    try require(text.withUnsafeBytes { Base64.decode($0) } == Array(bytes), "base64 is misread")
    buffer.removeAll()
    guard buffer.append(decodingBase64: bytes) else { return }
    try require(buffer.withUnsafeBytes { Array($0) } == decoded(Array(bytes)), "bad base64 passes")
  }

  private static func checkLine(_ bytes: UnsafeRawBufferPointer) throws(FuzzFinding) {
    guard let line = SimpleRecordLine(bytes) else { return }
    var buffer: OutputBuffer = OutputBuffer(capacity: 0)
    for implied in [.text, .base64] as [SimpleRecordLine.Encoding] {
      _ = try line.withRecord(implying: implied, in: &buffer) { record throws(FuzzFinding) in
        guard let json = try? JSONValue(parsing: bytes) else {
          throw FuzzFinding("invalid JSON was accepted")
        }
        try check(record.value, is: json["value"], line.value.encoding, implied)
        guard let key = line.key else {
          return try require(json["key"] == nil && record.key.isEmpty, "the key was dropped")
        }
        let written: JSONValue? = key.encoding == nil ? json["key"] : json["key"]?["value"]
        try check(record.key, is: written, key.encoding, implied)
      }
    }
  }

  private static func check(
    _ bytes: UnsafeRawBufferPointer, is written: JSONValue?, _ named: SimpleRecordLine.Encoding?,
    _ implied: SimpleRecordLine.Encoding
  ) throws(FuzzFinding) {
    let text: [UInt8]? = utf8(of: written)
    let isSame: Bool =
      switch named ?? (text == nil ? .json : implied) {
      case .json: written != nil && (try? JSONValue(parsing: bytes)) == written
      case .text: text == Array(bytes)
      case .base64: text.flatMap(decoded) == Array(bytes)
      }
    try require(isSame, "a field has other bytes than its line gives")
  }

  private static func utf8(of value: JSONValue?) -> [UInt8]? {
    guard case .string(let text)? = value else { return nil }
    return Array(text.utf8)
  }

  /// Foundation needs the padding.
  private static func decoded(_ text: [UInt8]) -> [UInt8]? {
    let padding: [UInt8] = Array(repeating: UInt8(ascii: "="), count: -text.count & 3)
    return Data(base64Encoded: Data(text + padding)).map(Array.init)
  }
}
