import Foundation
import JSON
import Raft
import Testing
import TextFormats

/// The writers and readers that take many bytes at once, compared with the plainest ones on random bytes.
struct RandomTextTests {
  private static let pieces: [[UInt8]] =
    ["\"", "\\", "\n", "\r", "\t", "\u{7F}", " ", "!", "#", "é", "語", "😀", "\u{FFFD}"]
    .map { Array($0.utf8) }

  /// Runs of letters of each length between other bytes. One text in three is not limited to readable UTF-8.
  private static func texts(seed: UInt64) -> [[UInt8]] {
    var random: SeededRandom = SeededRandom(seed: seed)
    return (0..<300).map { number in
      var text: [UInt8] = []
      for _ in 0..<(number % 50 == 1 ? 200 : Int.random(in: 0...5, using: &random)) {
        text += repeatElement(UInt8(ascii: "a"), count: Int.random(in: 0...20, using: &random))
        text += pieces[Int.random(in: pieces.indices, using: &random)]
        if number % 3 == 0 { text[text.count - 1] = UInt8.random(in: 0...255, using: &random) }
      }
      return text + repeatElement(UInt8(ascii: "z"), count: number % 10)
    }
  }

  private static func quoted(_ text: [UInt8], escapesDelete: Bool) -> String {
    let short: [Unicode.Scalar: String] = [
      "\"": #"\""#, "\\": #"\\"#, "\n": #"\n"#, "\r": #"\r"#, "\t": #"\t"#,
    ]
    let parts: [String] = String(decoding: text, as: UTF8.self).unicodeScalars.map {
      let isControl: Bool = $0.value < 0x20 || $0.value == 0x7F && escapesDelete
      return short[$0] ?? (isControl ? String(format: #"\u%04x"#, $0.value) : String($0))
    }
    return "\"\(parts.joined())\""
  }

  /// What `write` appends to a buffer that is not empty, and has to grow.
  private func written(
    _ bytes: [UInt8], _ write: (UnsafeRawBufferPointer, inout OutputBuffer) -> Void
  )
    -> [UInt8]
  {
    var output: OutputBuffer = OutputBuffer(capacity: 0)
    output.append(literal: "[")
    bytes.withUnsafeBytes { write($0, &output) }
    return output.withUnsafeBytes { Array($0.dropFirst()) }
  }

  @Test(arguments: [1, 2] as [UInt64])
  func `any bytes become a JSON string, which is read back as their text`(seed: UInt64) throws {
    for text in Self.texts(seed: seed) {
      let json: [UInt8] = written(text) { $1.appendQuoted($0) }
      try #require(json == Array(Self.quoted(text, escapesDelete: true).utf8), "of \(text)")
      #expect(json.withUnsafeBytes(JSONSyntax.isValid))
      let parsed: JSONValue = try json.withUnsafeBytes { try JSONValue(parsing: $0) }
      #expect(parsed == .string(String(decoding: text, as: UTF8.self)))
    }
  }

  @Test(arguments: [3, 4] as [UInt64])
  func `only UTF-8 without unusual controls counts as text`(seed: UInt64) throws {
    for text in Self.texts(seed: seed) {
      let isUTF8: Bool = String(validating: text, as: UTF8.self) != nil
      try #require(text.withUnsafeBytes { $0.isUTF8 } == isUTF8, "of \(text)")
      let isText: Bool = isUTF8 && text.allSatisfy { $0 >= 0x20 || [9, 10, 13].contains($0) }
      let json: [UInt8] = written(text) { bytes, output in
        let isWritten: Bool = output.appendQuoted(ifText: bytes)
        #expect(isWritten == isText)
      }
      let expected: String = isText ? Self.quoted(text, escapesDelete: false) : ""
      try #require(json == Array(expected.utf8), "of \(text)")
    }
  }

  @Test func `overlong forms, surrogates and what lies beyond Unicode are not UTF-8`() {
    for first in 0x80...UInt8.max {
      for second: UInt8 in [0x7F, 0x80, 0x8F, 0x90, 0x9F, 0xA0, 0xBF, 0xC0] {
        for length in 1...4 {
          let text: [UInt8] = Array([first, second, 0x80, 0xBF].prefix(length))
          let isUTF8: Bool = String(validating: text, as: UTF8.self) != nil
          #expect(text.withUnsafeBytes { $0.isUTF8 } == isUTF8, "of \(text)")
        }
      }
    }
  }

  @Test func `a string ends at a quote, a backslash or a control, wherever that stands`() {
    for byte in UInt8.min...0x7F {
      for place in 0..<10 {
        var json: [UInt8] = Array(#""zzzzzzzzzzz""#.utf8)
        json[1 + place] = byte
        let isLiteral: Bool = byte >= 0x20 && byte != 0x22 && byte != 0x5C
        #expect(json.withUnsafeBytes(JSONSyntax.isValid) == isLiteral, "\(byte) at \(place)")
      }
    }
  }

  @Test func `an unusual byte is found at each place of a long text`() {
    for place in 0..<240 {
      var text: [UInt8] = Array(repeating: UInt8(ascii: "z"), count: 240)
      text[place] = 0x0A
      #expect(text.withUnsafeBytes { $0.firstControl() } == place)
      #expect(
        written(text) { $1.appendQuoted($0) } == Array(Self.quoted(text, escapesDelete: true).utf8))
      #expect(!([0x22] + text + [0x22]).withUnsafeBytes(JSONSyntax.isValid), "at \(place)")
      text[place] = 0xFF
      #expect(!text.withUnsafeBytes { $0.isUTF8 }, "at \(place)")
    }
  }

  @Test(arguments: [6] as [UInt64])
  func `each container needs its own bracket, at any depth`(seed: UInt64) {
    var random: SeededRandom = SeededRandom(seed: seed)
    for depth in 1...129 {
      let areObjects: [Bool] = (0..<depth).map { _ in Bool.random(using: &random) }
      let start: String = areObjects.map { $0 ? #"{"a":[],"b": "# : "[0, " }.joined()
      var ends: [String] = areObjects.reversed().map { $0 ? #","c":1}"# : ",1 ]" }
      func isValid() -> Bool {
        Array((start + "0" + ends.joined()).utf8).withUnsafeBytes(JSONSyntax.isValid)
      }
      // An object has an empty array below it.
      #expect(isValid() == (depth + (areObjects[depth - 1] ? 1 : 0) <= 128), "\(depth) levels")
      let place: Int = Int.random(in: ends.indices, using: &random)
      ends[place] = ends[place].hasSuffix("}") ? "]" : "}"
      #expect(!isValid(), "at \(place) of \(depth) levels")
    }
  }

  @Test(arguments: [5] as [UInt64])
  func `base64 agrees with Foundation's at each length, in both alphabets`(seed: UInt64) {
    var random: SeededRandom = SeededRandom(seed: seed)
    for count in 0..<100 {
      let bytes: [UInt8] = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
      let padded: String = Data(bytes).base64EncodedString()
      let safe: String = padded.replacing("+", with: "-").replacing("/", with: "_")
      #expect(written(bytes) { $1.appendBase64($0) } == Array(padded.utf8))
      #expect(written(Array(padded.utf8)) { _ = $1.append(decodingBase64: $0) } == bytes)
      #expect(Base64.encode(bytes) == padded.replacing("=", with: ""))
      #expect(Base64.encode(bytes, alphabet: .urlSafe, isPadded: true) == safe)
      #expect(Base64.decode(safe.replacing("=", with: ""), alphabet: .urlSafe) == bytes)
    }
  }

  @Test func `base64 with a byte outside its alphabet is refused, wherever that stands`() {
    let alphabets: [(Base64.Alphabet, String)] = [
      (.standard, "+/"), (.urlSafe, "-_"), (.either, "+/-_"),
    ]
    for (alphabet, last) in alphabets {
      for byte in UInt8.min...UInt8.max {
        let character: Character = Character(Unicode.Scalar(byte))
        let isDigit: Bool =
          character.isASCII && (character.isLetter || character.isNumber)
          || last.contains(character)
        for place in 0..<7 {
          var text: [UInt8] = Array("AAAAAAA".utf8)
          text[place] = byte
          let bytes: [UInt8]? = text.withUnsafeBytes { Base64.decode($0, alphabet: alphabet) }
          #expect((bytes != nil) == isDigit, "\(byte) at \(place) in \(alphabet)")
        }
      }
    }
  }

  @Test func `numbers are written with all their digits`() {
    let powers: [UInt64] = Array(sequence(first: 1) { $0 > .max / 10 ? nil : $0 * 10 })
    for number in powers + powers.map({ $0 - 1 }) + [.max] {
      #expect(written([]) { $1.append(decimal: number) } == Array(String(number).utf8))
    }
  }
}
