internal import Foundation
internal import LogAPI

/// The values of all settings as text, with their origin. Precedence: flag, environment, file, default.
package struct SettingValues: Sendable {
  package struct Value: Sendable {
    package var text: String
    /// Where the value was set, for messages, such as `flag --node-id`.
    package var origin: String
    /// The line in the file, if the value is from there.
    var line: Int?
    /// The items, if the file has the value as a list.
    var items: [String]?

    /// The origin, with the line.
    var place: String { line.map { "\(origin):\($0)" } ?? origin }
  }

  private var values: [String: Value] = [:]
  /// The lines and variables that would be ignored, or could mean two things. A configuration is refused with all of them.
  private(set) var mistakes: [String] = []
  /// The variables in which a bucket's key is looked for.
  private(set) var awsVariables: [String: String] = [:]

  /// - Parameters:
  ///   - flags: the values of the flags that were given, by setting key.
  ///   - file: path of a YAML file; nil if there is none.
  package init(
    flags: [String: String], environment: [String: String], file: String?
  ) throws(ConfigurationError) {
    let home = environment["HOME"].flatMap { $0.isEmpty ? nil : $0 } ?? NSHomeDirectory()
    let file = try file.map { path throws(ConfigurationError) in
      try ConfigurationFile(
        Self.isInUse(path) ? path : TypedText.expandingHome(in: path, to: home) ?? path)
    }
    mistakes = (file?.mistakes ?? []) + UnknownVariables.mistakes(Array(environment.keys))
    for setting in Setting.all {
      var value =
        if let text = flags[setting.key] {
          Value(text: text, origin: "flag \(setting.flag)")
        } else if let text = environment[setting.environment] {
          Value(text: text, origin: "environment \(setting.environment)")
        } else {
          read(setting, from: file) ?? Value(text: setting.standard, origin: "default")
        }
      if setting.isPath, let expanded = TypedText.expandingHome(in: value.text, to: home) {
        if Self.isInUse(value.text) {
          let path = "\(FileManager.default.currentDirectoryPath)/\(value.text)"
          refuse(setting, value, "~ may mean the home folder or \(path); write the whole path")
        } else {
          value.text = expanded
        }
      }
      if setting.key.hasPrefix("logs.retention"), value.text.lowercased() == "none" {
        value.text = setting.standard
      }
      if Self.mayBeSecret(value.text, of: setting.key) { value.text = Setting.hidden }
      values[setting.key] = value
    }
    awsVariables = environment.filter { $0.key.hasPrefix("AWS_") }
    awsVariables["HOME"] = home
    adoptAWSRegion()
  }

  package subscript(key: String) -> Value {
    guard let value = values[key] else { preconditionFailure("no setting \(key)") }
    return value
  }

  /// Not with a key file: that configuration names all of its store, and may run among variables that are meant for another.
  private mutating func adoptAWSRegion() {
    let url: String = TypedText.trimmed(self["bucket.url"].text)
    guard !url.isEmpty, TypedText.isOn(url) != false, self["bucket.credentials"].text.isEmpty,
      self["bucket.region"].origin == "default"
    else { return }
    for name in ["AWS_REGION", "AWS_DEFAULT_REGION"] {
      guard let text: String = awsVariables[name], !text.isEmpty else { continue }
      values["bucket.region"] = Value(text: text, origin: "environment \(name)")
      return
    }
  }

  /// The value in the file; nil if it has none, or null.
  private mutating func read(_ setting: Setting, from file: ConfigurationFile?) -> Value? {
    guard let file, let entry = file.entries[setting.key] else { return nil }
    let value = Value(
      text: entry.text, origin: "file \(file.path)", line: entry.line, items: entry.items)
    guard entry.isNull else { return value }
    // A folder named ~ is no reason to read `tls.crl: ~` as a path.
    let isPath =
      setting.key == "node.dataDir"
      ? Self.isInUse(entry.text) : setting.isPath && Self.isFile(entry.text)
    guard !entry.text.isEmpty, isPath || setting.takesAsName(entry.text) else { return nil }
    refuse(
      setting, value,
      "\(entry.text) may mean a name or no value; put it in quotes, or remove the line for the default"
    )
    return value
  }

  private mutating func refuse(_ setting: Setting, _ value: Value, _ text: String) {
    mistakes.append("\(setting.key) (\(value.place)): \(text)")
  }

  /// Whether anything but an empty folder has this very path. A server must not leave the files that it has used.
  private static func isInUse(_ path: String) -> Bool {
    // Foundation might expand a leading ~.
    access(path, F_OK) == 0
      && (try? FileManager.default.contentsOfDirectory(atPath: "./" + path))?.isEmpty != true
  }

  /// Whether a key may have been written into the URL, or in place of its file's name.
  private static func mayBeSecret(_ text: String, of key: String) -> Bool {
    switch key {
    case "bucket.url", "bucket.proxy": text.contains { $0 == "@" || $0 == "?" }
    case "bucket.credentials": !text.isEmpty && !text.hasPrefix("/") && !isFile(text)
    default: false
    }
  }

  private static func isFile(_ path: String) -> Bool {
    access(path, F_OK) == 0 && access(path + "/", F_OK) != 0
  }
}

/// The configuration is invalid. The message names the key or file, and the remedy.
package struct ConfigurationError: Error, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}
