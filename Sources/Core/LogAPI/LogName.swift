import Protobuf

/// Names of logs. The log "default" always exists; all others are "named logs".
package enum LogName {
  package static let `default` = "default"

  /// As in Kafka.
  package static let maxBytes: Int = 249
  /// May follow the name in a produce request, which is then refused unless its log is a queue.
  package static let queueSuffix: String = "@queue"
  /// What `isValid` accepts.
  package static let rule = "1 to 249 characters of A-Z a-z 0-9 . _ -, and is not . or .."

  /// An empty name means the default log, as in proglog.
  package static func isDefault(_ name: String) -> Bool {
    name.isEmpty || name.isExactly(Self.default)
  }

  /// Whether `name`, in UTF-8, means the default log: it is empty or "default".
  package static func isDefault(_ name: UnsafeRawBufferPointer) -> Bool {
    name.isEmpty || name.count == Self.default.utf8.count && name.elementsEqual(Self.default.utf8)
  }

  /// The name of the log that a request's field means.
  package static func meant(by name: String) -> String {
    name.isEmpty ? Self.default : canonical(name)
  }

  /// Whether the log always exists: it cannot be closed or deleted, and does not expire.
  package static func isPermanent(_ name: String) -> Bool { isDefault(name) }

  /// The name by which the storage knows a log. It has none for the default log.
  package static func stored(_ name: String) -> String? {
    let name = canonical(name)
    return isDefault(name) ? nil : name
  }

  /// Whether `name` is a valid name for a log, even if no log has this name.
  package static func isValid(_ name: String) -> Bool {
    !name.isEmpty && isPrefix(name) && name != "." && name != ".."
  }

  /// Whether valid names can begin with `text`, which may be empty.
  package static func isPrefix(_ text: String) -> Bool {
    var text: String = text
    // Much faster than `utf8`.
    return text.withUTF8 { (bytes: UnsafeBufferPointer<UInt8>) -> Bool in
      guard bytes.count <= maxBytes else { return false }
      return bytes.allSatisfy { (byte: UInt8) -> Bool in
        (0x61...0x7A).contains(byte | 0x20) || (0x30...0x39).contains(byte) || byte == 0x2E
          || byte == 0x5F || byte == 0x2D
      }
    }
  }

  /// Whether no log may be created with the valid name `name`: distlog keeps it for itself, or Kafka's tools would take the log
  /// for one of Kafka's internal topics.
  package static func isReserved(_ name: String) -> Bool {
    name.hasPrefix("__distlog")
      || ["__ds", "__consumer_offsets", "__transaction_state", "__cluster_metadata"].contains(name)
  }
}
