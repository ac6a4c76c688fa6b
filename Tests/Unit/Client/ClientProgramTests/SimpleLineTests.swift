import DistlogClient
import JSON
import LogAPI
import Testing

@testable import ClientProgram

struct SimpleLineTests {
  /// For each member: what lines usually have, and then what they may have.
  private static let members: [(name: String, values: [String])] = [
    ("value", [#""dg==""#, #""""#, #""é""#, #""a-_b""#, #""a\/bc""#, "[1, {}]", "null", #""d""#]),
    (
      "key",
      [
        #""aw==""#, #"{"encoding":"text","value":"k"}"#, #"{"value":[2],"encoding":"json"}"#,
        #""""#, #"{"value":"k"}"#, #"{"encoding":"text","value":"k","term":1}"#, "7", "null",
      ]
    ),
    ("encoding", [#""base64""#, #""text""#, #""json""#, #""hex""#, "null"]),
    ("offset", ["7", "null", #""\ud800""#]), ("term", ["1", "null"]),
    ("time", [#""2030-01-31T12:00:00.5Z""#, #""1970-01-01""#, #""1700000000""#, "null"]),
    ("timestamp", [#""2030-01-31T12:00:00+01:00""#, #""3000-01-01""#, "1700000000"]),
    ("value", [#""dw==""#]), ("hasNullValue", ["true"]),
  ]

  private func randomLine(_ random: inout SeededGenerator) -> String {
    let odds: [Int] = [95, 40, 40, 40, 30, 20, 20, 3, 3]
    var written: [String] = []
    for ((name, values), percent) in zip(Self.members, odds)
    where Int.random(in: 0..<100, using: &random) < percent {
      let place: Int = Bool.random(using: &random) ? 0 : .random(in: values.indices, using: &random)
      written.append("\"\(name)\": \(values[place])")
    }
    return "{\(written.shuffled(using: &random).joined(separator: ","))}"
  }

  @Test(arguments: [nil, .text, .base64] as [LineEncoding.Name?], [1] as [UInt64])
  func `a simple line of JSON means what the general reader makes of it`(
    given: LineEncoding.Name?, seed: UInt64
  ) throws {
    var random: SeededGenerator = SeededGenerator(seed: seed)
    var buffer: OutputBuffer = OutputBuffer(capacity: 0)
    let encoding: LineEncoding = LineEncoding(given)
    var simple: Int = 0
    for _ in 0..<1_500 {
      let text: String = randomLine(&random)
      Array(text.utf8).withUnsafeBytes { bytes in
        let line: SimpleRecordLine? = SimpleRecordLine(bytes)
        let implied: SimpleRecordLine.Encoding? = line.flatMap(encoding.implied)
        let general = try? RecordJSON.read(bytes, encoding: encoding)
        guard let line, let implied else { return }
        _ = line.withRecord(implying: implied, in: &buffer) { record in
          simple += 1
          #expect(general?.value == Array(record.value), "\(text)")
          #expect(general?.key == Array(record.key), "\(text)")
          #expect(general?.timestamp == record.timestamp, "\(text)")
          #expect(general?.hasNullValue == false, "\(text)")
        }
      }
    }
    #expect(simple > 200)
  }
}
