import Foundation
import Testing

/// A line of vectors.txt or java-vectors.txt: bytes that another implementation has encoded.
struct Vector {
  let name: String
  let version: Int16
  let bytes: [UInt8]
  let fields: Set<String>

  var label: Comment { "\(name) \(version)" }

  static func all(_ kind: String) throws -> [Vector] {
    let folder = URL(filePath: #filePath).deletingLastPathComponent()
    let lines = try ["vectors.txt", "java-vectors.txt"].flatMap {
      try String(contentsOf: folder.appending(path: $0), encoding: .utf8).split(separator: "\n")
    }.filter { $0.hasPrefix(kind) }
    try #require(!lines.isEmpty)
    return try lines.map { line in
      let words = line.split(separator: " ").map(String.init)
      return Vector(
        name: words[1], version: try #require(Int16(words[2])),
        bytes: Array(try #require(Data(base64Encoded: words[3]))), fields: Set(words[4...]))
    }
  }
}
