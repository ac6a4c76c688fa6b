import ArgumentParser
import ClientProgram
import Foundation
import Settings

/// `--config`, and a flag for each of some settings.
struct SettingFlags: Sendable {
  private enum Value: Sendable {
    case single(Option<String?>)
    case repeated(Option<[String]>)
  }

  private static let configKey = FlagKey(flag: "--config")

  private var config: Option<String?>
  private var flags: [(setting: Setting, key: FlagKey, value: Value)]

  init(_ settings: [Setting], configHelp: ArgumentHelp, help: (Setting) -> String) {
    config = Option(help: configHelp)
    flags = settings.map { setting in
      let keys: [FlagKey] = setting.flags.map { FlagKey(flag: $0) }
      let name = NameSpecification(keys.map { .customLong($0.stringValue) })
      let help = ArgumentHelp(help(setting), valueName: "value")
      let value: Value =
        setting.repeats
        ? .repeated(Option(wrappedValue: [], name: name, help: help))
        : .single(Option(name: name, help: help))
      return (setting, keys[0], value)
    }
  }

  /// Whether no flag was given.
  var isEmpty: Bool { config.wrappedValue == nil && given.isEmpty }

  /// The configuration file; nil if there is none.
  var file: String? { config.wrappedValue ?? ProcessInfo.processInfo.environment["DISTLOG_CONFIG"] }

  /// The values of the flags that were given, by setting key.
  fileprivate var given: [String: String] {
    flags.reduce(into: [:]) { given, flag in
      switch flag.value {
      case .single(let option): given[flag.setting.key] = option.wrappedValue
      case .repeated(let option):
        let items: [String] = option.wrappedValue
        if !items.isEmpty { given[flag.setting.key] = items.joined(separator: ",") }
      }
    }
  }

  fileprivate var children: [Mirror.Child] {
    [(Self.configKey.label, config)]
      + flags.map { flag -> Mirror.Child in
        switch flag.value {
        case .single(let option): (flag.key.label, option)
        case .repeated(let option): (flag.key.label, option)
        }
      }
  }

  fileprivate mutating func read(from parsed: KeyedDecodingContainer<FlagKey>) throws {
    config = try parsed.decode(Option<String?>.self, forKey: Self.configKey)
    for (place, flag) in flags.enumerated() {
      flags[place].value =
        flag.setting.repeats
        ? .repeated(try parsed.decode(Option<[String]>.self, forKey: flag.key))
        : .single(try parsed.decode(Option<String?>.self, forKey: flag.key))
    }
  }
}

/// A group of options that consists of `SettingFlags`. `FlagKey` explains how ArgumentParser finds them.
protocol SettingOptions: ParsableArguments, CustomReflectable {
  var flags: SettingFlags { get set }
}

extension SettingOptions {
  init(from decoder: any Decoder) throws {
    let parsed: KeyedDecodingContainer<FlagKey> = try decoder.container(keyedBy: FlagKey.self)
    self.init()
    try flags.read(from: parsed)
  }

  var customMirror: Mirror { Mirror(self, children: flags.children) }

  func values() throws(ConfigurationError) -> SettingValues {
    try SettingValues(
      flags: flags.given, environment: ProcessInfo.processInfo.environment, file: flags.file)
  }
}
