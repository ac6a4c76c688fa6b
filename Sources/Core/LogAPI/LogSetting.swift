package import Protobuf

/// A plain setting of a log: a switch or a number. The API, the command line, HTTP and Kafka take it from `all`.
///
/// Its value is a number, in which 0 means no change. A switch is 1 or -1.
package struct LogSetting: Sendable, Equatable {
  package typealias Property<Value> = TableField<LogConfig>.Property<Value>

  package enum Kind: Sendable {
    case toggle(Property<Toggle>)
    /// Bytes; -1 for no limit.
    case size(Property<Int64>)
    /// Milliseconds; -1 for no limit.
    case age(Property<Int64>)
    /// A number of things; -1 for no limit.
    case count(Property<Int64>)
    /// Milliseconds; -1 for no time.
    case delay(Property<Int64>)
  }

  /// The name of its field in `LogConfig`.
  package let name: String
  package let kind: Kind
  package let flag: String
  /// Its name in messages.
  package let title: String
  package let help: String
  /// The header that sets it when a stream is created.
  package let header: String?
  /// The setting of a Kafka topic that maps to it; empty if there is none.
  package let kafka: String

  init(
    _ name: String, _ kind: Kind, flag: String, title: String, help: String,
    header: String? = nil, kafka: String = ""
  ) {
    (self.name, self.kind, self.flag, self.title) = (name, kind, flag, title)
    (self.help, self.header, self.kafka) = (help, header, kafka)
  }

  package static func == (left: Self, right: Self) -> Bool { left.name == right.name }

  /// The headers of all settings, in lower case.
  package static let headers: [String] = all.compactMap { $0.header?.lowercased() }

  /// Those that decide what kind of log it is, and so whether a program can work with it.
  package static let ofKind: [LogSetting] = all.filter { ["index", "compact"].contains($0.name) }

  package var jsonName: String {
    let words: [Substring] = name.split(separator: "_")
    return words.dropFirst().reduce(String(words[0])) {
      $0 + $1.prefix(1).uppercased() + String($1.dropFirst())
    }
  }
}

extension TableField where Message == LogConfig {
  static func plain(_ number: UInt32, _ setting: LogSetting) -> Self {
    switch setting.kind {
    case .toggle(let property): .toggle(number, setting.name, property)
    case .size(let property), .age(let property), .count(let property), .delay(let property):
      .sint64(number, setting.name, property)
    }
  }
}

extension LogConfig {
  package subscript(setting: LogSetting) -> Int64 {
    get {
      switch setting.kind {
      case .toggle(let property):
        self[keyPath: property] == .on ? 1 : self[keyPath: property] == .off ? -1 : 0
      case .size(let property), .age(let property), .count(let property), .delay(let property):
        self[keyPath: property]
      }
    }
    set {
      switch setting.kind {
      case .toggle(let property):
        self[keyPath: property] = newValue == 0 ? .unspecified : Toggle(newValue > 0)
      case .size(let property), .age(let property), .count(let property), .delay(let property):
        self[keyPath: property] = newValue
      }
    }
  }
}
