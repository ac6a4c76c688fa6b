/// Reads or writes the fields of a message in one version, so that a message declares them once for both directions.
package struct KafkaCoder {
  private let version: Int16
  private let isReading: Bool
  private var reader: KafkaReader
  private var writer: KafkaWriter
  /// The first error of reading. Later fields are not read.
  private var failure: KafkaWireError?

  static func read<Value: KafkaValue>(from reader: inout KafkaReader, version: Int16)
    throws(KafkaWireError) -> Value
  {
    var coder: KafkaCoder = KafkaCoder(
      version: version, isReading: true, reader: reader, writer: .unused)
    var value: Value = Value()
    value.code(with: &coder)
    if let failure = coder.failure { throw failure }
    reader = coder.reader
    return value
  }

  static func write<Value: KafkaValue>(
    _ value: consuming Value, to writer: consuming KafkaWriter, version: Int16
  ) -> KafkaWriter {
    var coder: KafkaCoder = KafkaCoder(
      version: version, isReading: false, reader: KafkaReader([UInt8]()), writer: writer)
    value.code(with: &coder)
    return coder.writer
  }

  // MARK: Fields

  package mutating func callAsFunction(
    _ value: inout some KafkaValue, _ versions: PartialRangeFrom<Int16> = 0...
  ) {
    if version >= versions.lowerBound { value.code(with: &self) }
  }

  package mutating func callAsFunction(
    _ value: inout some KafkaValue, _ versions: ClosedRange<Int16>
  ) {
    if versions.contains(version) { value.code(with: &self) }
  }

  package mutating func callAsFunction(
    _ text: inout String?, _ versions: PartialRangeFrom<Int16> = 0...
  ) {
    guard version >= versions.lowerBound, failure == nil else { return }
    guard isReading else { return writer.nullableString(text) }
    do { text = try reader.nullableString() } catch { failure = error }
  }

  package mutating func callAsFunction(_ text: inout String?, _ versions: ClosedRange<Int16>) {
    if versions.contains(version) { self(&text) }
  }

  package mutating func callAsFunction<Element: KafkaValue>(
    _ elements: inout [Element]?, _ versions: ClosedRange<Int16> = 0...Int16.max
  ) {
    guard versions.contains(version), failure == nil else { return }
    guard isReading else {
      writer.length(elements?.count ?? -1)
      for var element in elements ?? [] { element.code(with: &self) }
      return
    }
    let count: Int?
    do { count = try reader.arrayLength() } catch { return failure = error }
    guard let count else { return elements = nil }
    var found: [Element] = []
    while found.count < count, failure == nil {
      var element: Element = Element()
      element.code(with: &self)
      found.append(element)
    }
    elements = found
  }

  /// Reads a copy, so that keeping it does not keep the request.
  package mutating func callAsFunction(_ bytes: inout [UInt8]) {
    guard isReading else { return writer.bytes(bytes) }
    var slice: ArraySlice<UInt8>?
    self(&slice)
    bytes = Array(required(slice) ?? [])
  }

  /// Reads a slice that shares the storage of the request.
  package mutating func callAsFunction(_ bytes: inout ArraySlice<UInt8>?) {
    guard failure == nil else { return }
    guard isReading else {
      if let bytes { writer.bytes(Array(bytes)) } else { writer.length(-1) }
      return
    }
    do { bytes = try reader.nullableSlice() } catch { failure = error }
  }

  /// A structure after a byte that says whether it is null.
  package mutating func nullable<Value: KafkaStruct>(_ value: inout Value?) {
    var mark: Int8 = value == nil ? -1 : 1
    integer(&mark)
    value = mark < 0 ? nil : value ?? Value()
    value?.code(with: &self)
  }

  // MARK: For values

  mutating func integer(_ value: inout some FixedWidthInteger & BitwiseCopyable) {
    guard failure == nil else { return }
    guard isReading else { return writer.integer(value) }
    do { value = try reader.integer() } catch { failure = error }
  }

  /// Refuses null.
  mutating func required<Value>(_ value: Value?) -> Value? {
    if value == nil, failure == nil { failure = .negativeLength(-1) }
    return value
  }

  mutating func endStruct() {
    guard failure == nil else { return }
    guard isReading else { return writer.noTaggedFields() }
    do { try reader.skipTaggedFields() } catch { failure = error }
  }
}
