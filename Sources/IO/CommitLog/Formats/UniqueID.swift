/// A random 128-bit id of a cluster, a data folder, or an instance of a log.
package struct UniqueID: Sendable, Hashable {
  package var high: UInt64
  package var low: UInt64

  package init(high: UInt64, low: UInt64) {
    self.high = high
    self.low = low
  }

  /// Creates a random UUID (RFC 9562, version 4).
  package static func random() -> UniqueID {
    var source = SystemRandomNumberGenerator()
    let high = source.next() & 0xFFFF_FFFF_FFFF_0FFF | 0x4000
    let low = source.next() & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000
    return UniqueID(high: high, low: low)
  }

  /// Parses the text form of an id; nil for anything else.
  package init?(_ text: String) {
    let digits = text.utf8.filter { $0 != UInt8(ascii: "-") }
    guard text.utf8.count == 36, digits.count == 32,
      let high = UInt64(String(decoding: digits[..<16], as: UTF8.self), radix: 16),
      let low = UInt64(String(decoding: digits[16...], as: UTF8.self), radix: 16)
    else { return nil }
    self.init(high: high, low: low)
    guard description == text else { return nil }
  }
}

extension UniqueID: CustomStringConvertible {
  package var description: String {
    String(unsafeUninitializedCapacity: 36) { (text) -> Int in
      var rest: UInt128 = UInt128(high) << 64 | UInt128(low)
      for place in (0..<36).reversed() {
        switch place {
        case 8, 13, 18, 23: text[place] = UInt8(ascii: "-")
        default:
          let digit: UInt8 = UInt8(truncatingIfNeeded: rest) & 0xf
          let base: UInt8 = UInt8(ascii: digit < 10 ? "0" : "a")
          text[place] = base + digit % 10
          rest >>= 4
        }
      }
      return 36
    }
  }
}

/// The ids of a data folder.
package struct LogIdentity: Sendable, Equatable {
  /// Id of the cluster. A standalone log has one, too; a cluster created from it keeps this id.
  package var clusterID: UniqueID
  /// Id of the data folder. A server with a new disk gets a new id.
  package var storageID: UniqueID
  /// Id of this instance of the log. A restored log gets a new one, because its next records differ from the
  /// original's.
  package var logInstanceID: UniqueID
  /// The feature level that a version of distlog needs to open the folder (`FeatureLevel`).
  package var featureLevel: UInt32 = 0

  package init(clusterID: UniqueID, storageID: UniqueID, logInstanceID: UniqueID) {
    self.clusterID = clusterID
    self.storageID = storageID
    self.logInstanceID = logInstanceID
  }
}
