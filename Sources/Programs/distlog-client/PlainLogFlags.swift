import ArgumentParser
import ClientProgram
import DistlogClient
import LogAPI

/// A flag for each `LogSetting`. `FlagKey` explains how ArgumentParser finds them.
struct PlainLogFlags: ParsableArguments, CustomReflectable {
  private enum OnOff: String, CaseIterable, ExpressibleByArgument {
    case on
    case off
  }

  private struct Count: ArgumentValue {
    static let forms: String = "a number from 1 to 2^53"
    let count: Int64

    static func parse(_ text: String) -> Count? {
      Int64(text).flatMap { (1...1 << 53).contains($0) ? Count(count: $0) : nil }
    }
  }

  private enum Value: Sendable {
    case toggle(Option<OnOff?>)
    case number(Option<Int64?>)
  }

  /// In the order of `LogSetting.all`.
  private let values: [Value]

  init() { values = LogSetting.all.map(Self.declaration) }

  init(from decoder: any Decoder) throws {
    let parsed: KeyedDecodingContainer<FlagKey> = try decoder.container(keyedBy: FlagKey.self)
    values = try LogSetting.all.map { setting -> Value in
      let key = FlagKey(flag: setting.flag)
      if case .toggle = setting.kind {
        return .toggle(try parsed.decode(Option<OnOff?>.self, forKey: key))
      }
      return .number(try parsed.decode(Option<Int64?>.self, forKey: key))
    }
  }

  var customMirror: Mirror {
    let children: [Mirror.Child] = zip(LogSetting.all, values).map { setting, value in
      switch value {
      case .toggle(let option): (FlagKey(flag: setting.flag).label, option)
      case .number(let option): (FlagKey(flag: setting.flag).label, option)
      }
    }
    return Mirror(self, children: children)
  }

  var options: LogOptions {
    var options = LogOptions()
    for (setting, value) in zip(LogSetting.all, values) {
      switch value {
      case .toggle(let option): options[setting] = option.wrappedValue.map { $0 == .on ? 1 : -1 }
      case .number(let option): options[setting] = option.wrappedValue
      }
    }
    return options
  }

  func validate() throws {
    let options: LogOptions = options
    for setting in LogSetting.all {
      guard let value = options[setting], value != -1 else { continue }
      switch setting.kind {
      case .size where !(1...1 << 53).contains(value):
        throw ValidationError("\(setting.flag) must be 1 to 2^53, or none")
      case .age: try Self.validate(milliseconds: value, of: setting.flag)
      default: break
      }
    }
  }

  static func validate(milliseconds: Int64, of flag: String) throws {
    guard (1...1_000 << 33).contains(milliseconds) else {
      throw ValidationError("\(flag) must be 1ms to 272 years, or none")
    }
  }

  private static func declaration(of setting: LogSetting) -> Value {
    let name: NameSpecification = .customLong(FlagKey(flag: setting.flag).stringValue)
    func number(_ valueName: String, _ read: @escaping @Sendable (String) throws -> Int64) -> Value
    {
      let help = ArgumentHelp(setting.help, valueName: valueName)
      return .number(Option(name: name, parsing: .unconditional, help: help, transform: read))
    }
    return switch setting.kind {
    case .toggle: .toggle(Option(name: name, help: ArgumentHelp(setting.help)))
    case .size:
      number("size") {
        try Limit<ByteCountValue>.read($0).number(or: -1) { Int64(clamping: $0.bytes) }
      }
    case .age:
      number("duration") { try Limit<AgeValue>.read($0).number(or: -1, \.milliseconds) }
    case .count: number("n") { try Limit<Count>.read($0).number(or: -1, \.count) }
    case .delay: number("duration") { LogConfig.milliseconds(try AgeValue.read($0).duration) }
    }
  }
}
