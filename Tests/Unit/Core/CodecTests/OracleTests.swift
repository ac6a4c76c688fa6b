import Protobuf
import Testing

/// Compares the codec with libprotobuf-c, in both directions.
@Suite struct OracleTests {
  @Test(arguments: [1, 2, 3] as [UInt64])
  func `every message has the same content and the same bytes in libprotobuf-c`(seed: UInt64) throws
  {
    var wire = RandomWire(
      descriptors: try DescriptorSet.load(), style: .canonical, random: SeededGenerator(seed: seed))
    for type in codecMessages {
      for round in 0..<60 {
        try compare(type, wire.message(type.descriptorName), "seed \(seed) round \(round)")
      }
    }
  }

  private func compare(
    _ type: any ProtobufMessage.Type, _ bytes: [UInt8], _ place: String
  ) throws {
    let name = type.descriptorName
    let place: Comment = "\(place) \(name) \(hex(bytes.prefix(200)))"

    let ours = try type.init(serialized: bytes)
    let theirs = try #require(try CMessage(name, bytes), place)
    let meaning = lines(of: ours)
    #expect(meaning == theirs.lines(), place)

    let written = ours.serialized()
    #expect(written == theirs.packed(), place)
    #expect(written == bytes, place)

    let theirReading = try #require(try CMessage(name, written), place)
    #expect(theirReading.lines() == meaning, place)
    #expect(lines(of: try type.init(serialized: theirs.packed())) == meaning, place)
  }

  @Test(arguments: [11, 12, 13] as [UInt64])
  func `fields in any order, repeated, packed or not, are read as by libprotobuf-c`(
    seed: UInt64
  ) throws {
    var wire = RandomWire(
      descriptors: try DescriptorSet.load(), style: .messy, random: SeededGenerator(seed: seed))
    // libprotobuf-c loses fields when it merges two proto3 messages.
    wire.mergesMessages = false
    var compared = 0
    for type in codecMessages {
      for round in 0..<60 {
        let bytes = wire.message(type.descriptorName)
        // libprotobuf-c does not support groups, and rejects some other valid encodings.
        guard let theirs = try CMessage(type.descriptorName, bytes) else { continue }
        let expected = theirs.lines()
        // libprotobuf-c keeps unknown fields, and all map entries with the same key.
        var differing = ["?=", "metadata[", "map_value[", "limits[", "labels[", "write_durations["]
        // Only a schedule's headers are a map.
        differing +=
          type.descriptorName.contains("Schedule") ? ["headers["] : ["definition.headers["]
        if expected.contains(where: { line in differing.contains { line.contains($0) } }) {
          continue
        }
        compared += 1
        let ours = try type.init(serialized: bytes)
        #expect(
          lines(of: ours) == expected,
          "seed \(seed) round \(round) \(type.descriptorName) \(hex(bytes.prefix(200)))")
      }
    }
    #expect(compared > 500, "seed \(seed): only \(compared) messages were compared")
  }
}
