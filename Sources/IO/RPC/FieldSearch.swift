import GRPCWire
import Gzip

/// Finds a short text field in a call's first message while its bytes pass by. It keeps at most `maxKeptBytes`.
struct FieldSearch {
  enum Outcome: Equatable {
    /// Empty if the message lacks the field.
    case found(String)
    /// The message is malformed, or exceeds a limit of the search.
    case unknown
  }

  private enum Step { case prefix, tag, number, length(field: UInt64), skipped, text, compressed }

  private static let maxKeptBytes: Int = 1 << 10
  private static let maxInflatedBytes: Int = 16 << 10
  /// More than the records of a request.
  private static let maxFields: Int = 10_100

  private(set) var outcome: Outcome?
  private let fields: [UInt64]
  private var parent: UInt64?
  private var step: Step = .prefix
  /// The bytes that a step of known length still needs.
  private var needed: Int = MessagePrefix.size
  /// The bytes until the message ends.
  private var left: Int = MessagePrefix.size
  private var kept: [UInt8] = []
  private var varint: (value: UInt64, shift: Int) = (0, 0)
  private var fieldCount: Int = 0

  /// - Parameter parent: the field whose first message has the `fields`; nil for the request itself.
  init(for fields: [UInt64], in parent: UInt64?) { (self.fields, self.parent) = (fields, parent) }

  mutating func feed(_ chunk: UnsafeRawBufferPointer) {
    var position: Int = 0
    while outcome == nil, position < chunk.count {
      let count: Int = min(max(needed, 1), chunk.count - position)
      left -= count
      switch step {
      case .tag, .number, .length: addToVarint(chunk[position])
      case .prefix, .text, .compressed:
        kept += chunk[position..<position + count]
        fallthrough
      case .skipped:
        needed -= count
        if needed == 0 { endBytes() }
      }
      position += count
      guard outcome == nil, left == 0 else { continue }
      if case .tag = step, varint.shift == 0 { outcome = .found("") } else { outcome = .unknown }
    }
  }

  private mutating func addToVarint(_ byte: UInt8) {
    guard varint.shift < 64 else { return outcome = .unknown }
    varint = (varint.value | UInt64(byte & 0x7F) << varint.shift, varint.shift + 7)
    guard byte < 0x80 else { return }
    let value: UInt64 = exchange(&varint, with: (0, 0)).value
    switch step {
    case .tag: beginField(value)
    case .length(let field) where field == parent && value <= left:
      (parent, left, step) = (nil, Int(value), .tag)
    case .length(let field) where parent == nil && fields.contains(field):
      expect(value, as: .text, upTo: Self.maxKeptBytes)
    case .length: expect(value, as: .skipped)
    default: step = .tag
    }
  }

  private mutating func beginField(_ tag: UInt64) {
    fieldCount += 1
    guard fieldCount <= Self.maxFields else { return outcome = .unknown }
    switch tag & 7 {
    case 0: step = .number
    case 1: expect(8, as: .skipped)
    case 2: step = .length(field: tag >> 3)
    case 5: expect(4, as: .skipped)
    default: outcome = .unknown
    }
  }

  private mutating func expect(_ count: UInt64, as next: Step, upTo limit: Int = .max) {
    guard count <= min(left, limit) else { return outcome = .unknown }
    (needed, step) = (Int(count), count == 0 ? .tag : next)
  }

  private mutating func endBytes() {
    let bytes: [UInt8] = exchange(&kept, with: [])
    switch exchange(&step, with: .tag) {
    case .prefix:
      left = bytes.dropFirst().reduce(0) { $0 << 8 | Int($1) }
      if bytes[0] != 0 { expect(UInt64(left), as: .compressed, upTo: Self.maxKeptBytes) }
    case .text: outcome = .found(String(decoding: bytes, as: UTF8.self))
    case .compressed:
      guard
        case .success(let message)? = bytes.withUnsafeBytes({
          Inflation.inflateIfSmall($0, limit: Self.maxInflatedBytes)
        })
      else { return outcome = .unknown }
      left = message.count
      message.withUnsafeBytes { feed($0) }
    default: break
    }
  }
}
