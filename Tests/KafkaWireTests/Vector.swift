import Foundation
import Testing

/// A line of vectors.txt: bytes that kafka-python has encoded.
struct Vector {
  let name: String
  let version: Int16
  let bytes: [UInt8]
  let fields: Set<String>

  var label: Comment { "\(name) \(version)" }

  static func all(_ kind: String) throws -> [Vector] {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "vectors.txt")
    let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n").filter {
      $0.hasPrefix(kind)
    }
    try #require(!lines.isEmpty)
    return try lines.map { line in
      let words = line.split(separator: " ").map(String.init)
      return Vector(
        name: words[1], version: try #require(Int16(words[2])),
        bytes: Array(try #require(Data(base64Encoded: words[3]))), fields: Set(words[4...]))
    }
  }
}
