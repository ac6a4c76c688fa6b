import FuzzTargets
import KafkaWire
import Testing

@Suite struct MessageTests {
  /// `name=value` for each field without parts.
  private func fields(of value: Any, name: String = "") -> [String] {
    if let code = value as? KafkaErrorCode { return ["\(name)=\(code.rawValue)"] }
    if let id = value as? KafkaUUID { return ["\(name)=\(id.low)"] }
    let mirror = Mirror(reflecting: value)
    guard !mirror.children.isEmpty else { return ["\(name)=\(value)".lowercased()] }
    return mirror.children.flatMap {
      fields(
        of: $0.value, name: mirror.displayStyle == .struct ? $0.label?.lowercased() ?? "" : name)
    }
  }

  /// Expects the vector's values in the fields with their names, and its bytes when the message is encoded again.
  private func expect(_ message: any KafkaStruct, _ api: APIKey, toBe vector: Vector) {
    // `KafkaTopic` has one name for what the specification calls differently. kafka-python shortens some.
    let found = fields(of: message).flatMap {
      [
        $0, $0.replacing(/^name=/, with: "topic="), $0.replacing(/^name=/, with: "topicname="),
        $0.replacing(/^partitions=/, with: "partitionindexes="),
        $0.replacing(/^(topic|cluster)authorized/, with: "authorized"),
      ]
    }
    #expect(vector.fields.subtracting(found) == [], vector.label)
    let frame = message.frame(api, correlationId: 7, version: vector.version).joined()
    #expect(Array(frame.prefix(8)) == int32(frame.count - 4) + int32(7), vector.label)
    let body = Array(
      frame.dropFirst(8).dropFirst(isFlexible(vector, api) && api != .apiVersions ? 1 : 0))
    let header = message is any KafkaRequest ? 15 + (isFlexible(vector, api) ? 1 : 0) : 0
    #expect(body == Array(vector.bytes.dropFirst(header)), vector.label)
  }

  /// An empty structure has one byte then, and so has the header of a response.
  private func isFlexible(_ vector: Vector, _ api: APIKey) -> Bool {
    DeclinedResponse().frame(api, correlationId: 0, version: vector.version)[0].count > 8
  }

  private func response<Request: KafkaRequest>(to _: Request.Type, _ vector: Vector) throws
    -> any KafkaStruct
  {
    let tags: [UInt8] = isFlexible(vector, Request.api) ? [0] : []
    let header: [UInt8] =
      [0, UInt8(Request.api.rawValue), 0, UInt8(vector.version), 0, 0, 0, 0, 0, 0] + tags
    var reader = KafkaReader(header + vector.bytes)
    _ = try RequestHeader(from: &reader)
    return try reader.read(Request.Response.self, version: vector.version)
  }

  private func int32(_ value: Int) -> [UInt8] {
    withUnsafeBytes(of: Int32(value).bigEndian) { Array($0) }
  }

  private func topics(_ bytes: [UInt8]) throws -> [String?]? {
    var reader = KafkaReader(bytes)
    return try reader.read(KafkaMetadataRequest.self, version: 1).topics?.map(\.name)
  }

  @Test(arguments: ["request", "response"])
  func `every served version has a vector`(kind: String) throws {
    let advertised = KafkaRequestFuzz.types.flatMap { type in
      type.api.versions.map { "\(type.api.name) \($0)" }
    }
    #expect(try Set(Vector.all(kind).map(\.label.rawValue)) == Set(advertised))
  }

  @Test func `requests decode to the fields that another implementation has encoded`() throws {
    for vector in try Vector.all("request") {
      var reader = KafkaReader(vector.bytes)
      let (header, request) = try #require(try KafkaRequestFuzz.decode(&reader))
      expect(request, try #require(header.api), toBe: vector)
      #expect(reader.remaining == 0, vector.label)
      for count in vector.bytes.indices {
        reader = KafkaReader(vector.bytes[..<count])
        #expect(throws: KafkaWireError.self, vector.label) { try KafkaRequestFuzz.decode(&reader) }
      }
    }
  }

  @Test func `responses have the bytes of another implementation`() throws {
    for vector in try Vector.all("response") {
      let type = try #require(KafkaRequestFuzz.types.first { $0.api.name == vector.name })
      expect(try response(to: type, vector), type.api, toBe: vector)
    }
  }

  @Test func `the header of a future ApiVersions can be read`() throws {
    var reader = KafkaReader([0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff] as [UInt8])
    let header = try RequestHeader(from: &reader)
    #expect(header.api == .apiVersions && !header.isSupported)
    #expect(header.correlationId == 7 && header.clientId == nil)
  }

  @Test func `a null list differs from an empty one`() throws {

    #expect(try topics(int32(0)) == [])
    #expect(try topics(int32(-1)) == nil)
  }

  @Test func `invalid counts and strings are refused with their cause`() {
    #expect(throws: KafkaWireError.truncated(needed: 1 << 30, remaining: 0)) {
      try topics(int32(1 << 30))
    }
    #expect(throws: KafkaWireError.negativeLength(-2)) { try topics(int32(-2)) }
    #expect(throws: KafkaWireError.negativeLength(-1)) {
      try ConsumerSubscription([0, 0] + int32(1) + [0xff, 0xff])
    }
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
    #expect(try reader.read(String.self) == String(repeating: "é", count: 16_383))
  }

  @Test func `a Fetch response shares the storage of its records`() {
    let records = [UInt8](repeating: 1, count: 5000)
    let partitions: [KafkaFetchResponse.Partition] = [
      .init { $0.records = records }, .init { $0.partitionIndex = 1 },
    ]
    let chunks = KafkaFetchResponse { $0.responses = [.init { $0.partitions = partitions }] }.frame(
      .fetch, correlationId: 1, version: 11)
    #expect(chunks.count == 3)
    #expect(chunks[0].starts(with: int32(chunks.joined().count - 4)))
    #expect(Array(chunks[0].suffix(4)) == int32(5000))
    #expect(chunks[1].withUnsafeBytes(\.baseAddress) == records.withUnsafeBytes(\.baseAddress))
  }
}
