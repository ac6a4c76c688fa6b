import FuzzTargets
import KafkaWire
import Testing

@Suite struct MessageTests {
  private func fields(of value: Any, path: String = "") -> [String] {
    let mirror = Mirror(reflecting: value)
    guard !mirror.children.isEmpty else { return ["\(path)=\(value)".lowercased()] }
    return mirror.children.flatMap {
      fields(
        of: $0.value, path: mirror.displayStyle == .struct ? "\(path).\($0.label ?? "")" : path)
    }
  }

  private func int32(_ value: Int) -> [UInt8] {
    withUnsafeBytes(of: Int32(value).bigEndian) { Array($0) }
  }

  private func topics(_ bytes: [UInt8], version: Int16 = 1) throws -> [String]? {
    var reader = KafkaReader(bytes)
    return try KafkaMetadataRequest(from: &reader, version: version).topics?.map(\.name)
  }

  @Test(arguments: ["request", "response"])
  func `every advertised version has a vector`(kind: String) throws {
    let advertised = APIKey.allCases.flatMap { api in api.versions.map { "\(api.name) \($0)" } }
    #expect(try Set(Vector.all(kind).map(\.label.rawValue)) == Set(advertised))
  }

  @Test func `requests decode to the fields that another implementation has encoded`() throws {
    for vector in try Vector.all("request") {
      var reader = KafkaReader(vector.bytes)
      let request = try #require(try KafkaRequestFuzz.decode(&reader))
      #expect(vector.fields.subtracting(fields(of: request)) == [], vector.label)
      #expect(reader.remaining == 0, vector.label)
      for count in vector.bytes.indices {
        reader = KafkaReader(vector.bytes[..<count])
        #expect(throws: KafkaWireError.self, vector.label) { try KafkaRequestFuzz.decode(&reader) }
      }
    }
  }

  @Test func `responses have the bytes of another implementation`() throws {
    for vector in try Vector.all("response") {
      let api = try #require(APIKey.allCases.first { $0.name == vector.name })
      let frame = responseSamples[vector.name]?.frame(
        api, correlationId: 7, version: vector.version)
      let header = int32(7) + (vector.label == "Metadata 9" ? [0] : [])
      let expected = int32(header.count + vector.bytes.count) + header + vector.bytes
      #expect(frame == [expected], vector.label)
    }
  }

  @Test func `the header of a future ApiVersions can be read`() throws {
    var reader = KafkaReader([0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff] as [UInt8])
    let header = try RequestHeader(from: &reader)
    #expect(header.api == .apiVersions && !header.isSupported)
    #expect(header.correlationId == 7 && header.clientId == nil)
  }

  @Test func `an empty list means all topics only in version 0 of Metadata`() throws {
    #expect(try topics(int32(0), version: 0) == nil)
    #expect(try topics(int32(0)) == [])
    #expect(try topics(int32(-1)) == nil)
  }

  @Test func `invalid counts and strings are refused with their cause`() {
    #expect(throws: KafkaWireError.truncated(needed: 1 << 30, remaining: 0)) {
      try topics(int32(1 << 30))
    }
    #expect(throws: KafkaWireError.negativeLength(-2)) { try topics(int32(-2)) }
    #expect(throws: KafkaWireError.negativeLength(-1)) { try topics(int32(1) + [0xff, 0xff]) }
    #expect(throws: KafkaWireError.invalidUTF8) { try topics(int32(1) + [0, 1, 0xc3]) }
  }

  @Test func `nested arrays count towards one limit`() {
    let count = KafkaReader.maxElements
    let head: [UInt8] = [0, 0] + int32(1) + [0, 0]
    let bytes = head + int32(count) + [UInt8](repeating: 0, count: 4 * count)
    #expect(throws: KafkaWireError.tooManyElements(limit: count)) { try ConsumerAssignment(bytes) }
  }

  @Test func `later versions of a consumer's metadata give their topics`() throws {
    let bytes: [UInt8] = [0, 9, 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, 1, 0, 0, 0, 5, 0xff]
    #expect(try ConsumerSubscription(bytes).topics == ["t"])
    #expect(try ConsumerAssignment(bytes).topics.map(\.partitions) == [[5]])
    #expect(try ConsumerAssignment([]).topics.isEmpty)
  }

  @Test func `text that is too long is cut between characters`() throws {
    var writer = KafkaWriter()
    writer.string(String(repeating: "é", count: 20_000))
    var reader = KafkaReader(writer.finish()[0].dropFirst(4))
    #expect(try reader.string() == String(repeating: "é", count: 16_383))
  }

  @Test func `a Fetch response shares the storage of its records`() {
    let records = [UInt8](repeating: 1, count: 5000)
    let partitions: [KafkaFetchResponse.Partition] = [
      .init(partitionIndex: 0, records: records), .init(partitionIndex: 1),
    ]
    let chunks = KafkaFetchResponse(responses: [.init(topic: "t", partitions: partitions)]).frame(
      .fetch, correlationId: 1, version: 11)
    #expect(chunks.count == 3)
    #expect(chunks[0].starts(with: int32(chunks.joined().count - 4)))
    #expect(Array(chunks[0].suffix(4)) == int32(5000))
    #expect(chunks[1].withUnsafeBytes(\.baseAddress) == records.withUnsafeBytes(\.baseAddress))
  }
}
