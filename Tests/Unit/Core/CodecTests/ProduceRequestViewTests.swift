import LogAPI
import Protobuf
import Testing

/// Compares `ProduceRequestReader` with the generic decoder of `ProduceRequest`.
@Suite struct ProduceRequestViewTests {
  /// The content of a request, for comparison.
  private struct Told: Equatable {
    var record: [String]?
    var records: [[String]]
    var log: String
    var inlineFailures: Bool
    var guards: [Guard]
  }

  @Test(arguments: [1, 2, 3, 4] as [UInt64])
  func `random and damaged requests are read as by the generic decoder`(
    seed: UInt64
  ) throws {
    var random = SeededGenerator(seed: seed)
    let descriptors = try DescriptorSet.load()
    var accepted = 0
    for round in 0..<1500 {
      var wire = RandomWire(
        descriptors: descriptors, style: round % 2 == 0 ? .canonical : .messy, random: random)
      var bytes = wire.message("log.v1.ProduceRequest")
      random = wire.random
      if round % 3 == 0, !bytes.isEmpty {
        bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(
          in: .min ... .max, using: &random)
      }
      if round % 5 == 0 {
        bytes.removeLast(Int.random(in: 0...bytes.count, using: &random))
      }
      if try compare(bytes, "seed \(seed) round \(round)") { accepted += 1 }
    }
    print("seed \(seed): 1500 requests, \(accepted) of them accepted")
  }

  @Test func `malformed requests are read or rejected as by the generic decoder`() throws {
    for (index, input) in MalformedTable.inputs().enumerated() {
      _ = try compare(input.bytes, "input \(index)")
      _ = try compare([0x0A] + varint(UInt64(input.bytes.count)) + input.bytes, "record \(index)")
      _ = try compare([0x4A] + varint(UInt64(input.bytes.count)) + input.bytes, "records \(index)")
      let header = [0x52] + varint(UInt64(input.bytes.count)) + input.bytes
      _ = try compare([0x0A] + varint(UInt64(header.count)) + header, "header \(index)")
    }
  }

  @Test func `a field does not go on in the next record`() throws {
    #expect(try !compare([0x0A, 3, 0x0A, 3, 65, 0x0A, 2, 0x20, 1], "a cut value"))
  }

  @Test func `headers are stored in the common encoding, whatever encoding the client used`()
    throws
  {
    // Value before name, a padded length, an unknown field, a repeated field.
    let odd: [[UInt8]] = [
      [0x12, 1, 66, 0x0A, 1, 65], [0x0A, 0x81, 0x00, 65, 0x12, 1, 66],
      [0x0A, 1, 65, 0x12, 1, 66, 0x18, 7], [0x0A, 1, 67, 0x0A, 1, 65, 0x12, 1, 66],
    ]
    for header in odd {
      let record = [0x52, UInt8(header.count)] + header
      let bytes = [0x0A, UInt8(record.count)] + record
      let reader = ProduceRequestReader(.none)
      try bytes.withUnsafeBytes { raw in
        let view = try reader.read(raw)
        let stored = withExtendedLifetime(reader) { Array(view.record.headers) }
        #expect(stored == [0x52, 6, 0x0A, 1, 65, 0x12, 1, 66])
      }
    }
  }

  /// A request with an unknown group is rewritten in the common encoding before it is parsed.
  @Test(arguments: [[], [0xA3, 0x06, 0xA4, 0x06]] as [[UInt8]])
  func `if a request has too many records or headers, the reader stops one after the limit`(
    group: [UInt8]
  ) throws {
    func read(
      _ bytes: [UInt8], records: Int = 10, headers: Int = 10
    ) throws -> (records: Int, headers: Int) {
      let reader = ProduceRequestReader(.init(records: records, headers: headers))
      return try bytes.withUnsafeBytes { raw in
        let view = try reader.read(raw)
        let most = view.records.map(\.headerCount).max() ?? 0
        return withExtendedLifetime(reader) {
          (view.recordCount, max(view.record.headerCount, most))
        }
      }
    }
    let batch = group + [[UInt8]](repeating: [0x4A, 0], count: 50).joined()
    #expect(try read(batch).records == 11)
    #expect(try read(batch, records: 50).records == 50)
    let record = group + [[UInt8]](repeating: [0x52, 0], count: 50).joined()
    for field: UInt8 in [0x0A, 0x4A] {
      #expect(try read([field, UInt8(record.count)] + record).headers == 11)
      #expect(try read([field, UInt8(record.count)] + record, headers: 50).headers == 50)
    }
  }

  /// A request has space for two million such fields, and each costs CPU time.
  @Test(arguments: [[0x0A, 0], [0x0A, 2, 0x0A, 0], [0xA3, 0x06, 0xA4, 0x06]] as [[UInt8]])
  func `a message with too many repeated or unknown fields is rejected`(field: [UInt8]) throws {
    let reader = ProduceRequestReader(.init(records: 100, headers: 10))
    for isInRecord in [false, true] {
      func read(_ count: Int) throws {
        // Because of the unknown group, the record is rewritten in the common encoding first.
        var bytes = [UInt8]([[UInt8]](repeating: field, count: count).joined())
        bytes += [0xA3, 0x06, 0xA4, 0x06]
        if isInRecord { bytes = [0x4A] + varint(UInt64(bytes.count)) + bytes }
        try bytes.withUnsafeBytes { _ = try reader.read($0) }
      }
      try read(63)
      #expect(throws: ProtobufError.tooManyFields) { try read(64) }
    }
  }

  /// Reports an issue if the two results differ. Returns whether the request was accepted.
  private func compare(_ bytes: [UInt8], _ place: String) throws -> Bool {
    let request = try? ProduceRequest(serialized: bytes)
    let reader = ProduceRequestReader(.none)
    let view = withExtendedLifetime(reader) {
      bytes.withUnsafeBytes { raw in try? told(reader.read(raw)) }
    }
    #expect(view == request.map(told), "\(place) \(hex(bytes).prefix(400))")
    return request != nil
  }

  private func told(_ request: ProduceRequest) -> Told {
    func told(_ record: Record) -> [String] {
      [
        hex(record.value), hex(record.key), "\(record.type)", "\(record.timestampUnixNano)",
        "\(record.crc32c)", "\(record.headers.count)",
        "\(record.hasEmptyKey) \(record.hasNullValue)",
      ]
        + record.headers.flatMap { header -> [String] in
          var stored = header
          stored.hasNullValue = header.hasNullValue && header.value.isEmpty
          return [hex(Array(header.name.utf8)), hex(header.value), hex(stored.serialized())]
        }
    }
    return Told(
      record: request.record.map(told), records: request.records.map(told), log: request.log,
      inlineFailures: request.inlineFailures, guards: request.guards)
  }

  private func told(_ view: ProduceRequestView) throws -> Told {
    func told(_ record: RecordView) -> [String] {
      var stored = record.headers[...]
      return [
        hex(Array(record.value)), hex(Array(record.key)), "\(record.type)", "\(record.timestamp)",
        "\(record.crc32c)", "\(record.headerCount)", "\(record.hasEmptyKey) \(record.hasNullValue)",
      ]
        + record.headerViews.flatMap { header -> [String] in
          var content = Header()
          content.name = String(decoding: header.name, as: UTF8.self)
          content.value = Array(header.value)
          content.hasNullValue = header.hasNullValue
          var writer = WireWriter()
          writer.message(10, content)
          let form = writer.bytes()
          let isStored = stored.starts(with: form)
          stored = stored.dropFirst(form.count)
          return [
            hex(Array(header.name)), hex(Array(header.value)),
            isStored ? hex(content.serialized()) : "stored in another form",
          ]
        }
    }
    let records = view.records.map(told)
    return Told(
      record: view.hasRecord ? told(view.record) : nil, records: records,
      log: String(decoding: view.log, as: UTF8.self), inlineFailures: view.inlineFailures,
      guards: try view.guards(atMost: .max))
  }
}
