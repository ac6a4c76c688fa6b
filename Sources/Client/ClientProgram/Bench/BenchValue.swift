internal import Glibc

/// The value of a record that `bench` writes: a label, then a payload that is the same in all records of a run.
///
/// The label is text, so that people recognize such records in a log: "bench-", then in hexadecimal digits the hash of
/// the payload (6), the run (6), the client (3) and the record's number at this client (11).
package struct BenchValue: Sendable {
  package struct Label: Equatable, Sendable {
    package var run: UInt64
    package var client: Int
    package var number: UInt64
  }

  package static let labelBytes = 32
  package static let maxClients = 1_024
  private static let prefix = Array("bench-".utf8)
  private static let hashDigits = 6..<12
  private static let runDigits = 12..<18
  private static let clientDigits = 18..<21
  private static let numberDigits = 21..<32

  /// A random number that distinguishes the records of this run from others.
  package let run = UInt64.random(in: 0..<1 << 24)
  package private(set) var bytes: [UInt8]

  package init(payload: [UInt8]) {
    bytes = Self.prefix + repeatElement(0, count: Self.labelBytes - Self.prefix.count) + payload
    write(payload.withUnsafeBytes(Self.hash), to: Self.hashDigits)
    write(run, to: Self.runDigits)
  }

  /// A value of `size` bytes, whose payload is random letters.
  package init(size: Int) {
    self.init(payload: (Self.labelBytes..<size).map { _ in .random(in: 0x61...0x7a) })
  }

  package mutating func set(client: Int) { write(UInt64(client), to: Self.clientDigits) }

  package mutating func set(number: UInt64) { write(number, to: Self.numberDigits) }

  private mutating func write(_ number: UInt64, to digits: Range<Int>) {
    var rest = number
    bytes.withUnsafeMutableBufferPointer { bytes in
      for position in digits.reversed() {
        let digit = UInt8(rest & 15)
        bytes[position] = digit < 10 ? 0x30 + digit : 0x57 + digit
        rest >>= 4
      }
    }
  }

  /// 24 bits of FNV-1a.
  private static func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
    let hash = bytes.reduce(0xcbf2_9ce4_8422_2325 as UInt64) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01b3
    }
    return (hash ^ hash >> 24 ^ hash >> 48) & 0xff_ffff
  }
}

extension BenchValue {
  /// Recognizes and checks the values of `bench` among those of a log.
  package struct Reader {
    package enum Finding: Equatable {
      case foreign
      case intact(Label)
      case corrupt(Label)
    }

    /// The last intact payload and its hash. Comparing with it is faster than hashing.
    private var known: (hash: UInt64, payload: [UInt8])?

    package init() {}

    package mutating func read(_ value: UnsafeRawBufferPointer) -> Finding {
      guard value.count >= labelBytes, let base = value.baseAddress, memcmp(base, "bench-", 6) == 0,
        let hash = Self.number(value, hashDigits), let run = Self.number(value, runDigits),
        let client = Self.number(value, clientDigits), let number = Self.number(value, numberDigits)
      else { return .foreign }
      let label = Label(run: run, client: Int(client), number: number)
      let payload = UnsafeRawBufferPointer(rebasing: value[labelBytes...])
      if let known, known.hash == hash, known.payload.count == payload.count,
        memcmp(base + labelBytes, known.payload, payload.count) == 0
      {
        return .intact(label)
      }
      guard BenchValue.hash(payload) == hash else { return .corrupt(label) }
      known = (hash, Array(payload))
      return .intact(label)
    }

    private static func number(_ value: UnsafeRawBufferPointer, _ digits: Range<Int>) -> UInt64? {
      var number: UInt64 = 0
      for position in digits {
        switch value[position] {
        case let digit where digit &- 0x30 < 10: number = number << 4 | UInt64(digit - 0x30)
        case let digit where digit &- 0x61 < 6: number = number << 4 | UInt64(digit - 0x57)
        default: return nil
        }
      }
      return number
    }
  }
}
