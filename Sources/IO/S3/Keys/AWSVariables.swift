internal import Foundation

/// The environment, as AWS's SDKs read it.
struct AWSVariables: Sendable {
  let all: [String: String]

  /// Nil for an empty variable. A value from a file often has a line break at its end, which is left out.
  subscript(name: String) -> String? {
    let value: String? = all[name]?.trimmingCharacters(in: .whitespacesAndNewlines)
    return value?.isEmpty == false ? value : nil
  }

  /// Expands a leading `~/` or `$HOME/`. Nil if that needs a home folder, and there is none.
  func path(_ text: String) -> String? {
    guard let home: String = ["~/", "$HOME/", "${HOME}/"].first(where: text.hasPrefix) else {
      return text
    }
    return self["HOME"].map { $0 + text.dropFirst(home.count - 1) }
  }

  /// Whether a switch is on: by its variable, or else by the profile.
  func isOn(_ setting: String, in profile: [String: String] = [:]) -> Bool {
    (self["AWS_" + setting.uppercased()] ?? profile[setting])?.lowercased() == "true"
  }
}
