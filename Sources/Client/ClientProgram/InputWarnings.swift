internal import AccessControl
import LogAPI

/// Finds input that is valid, but probably meant otherwise. It keeps its effect, on which a script may rely.
package enum InputWarnings {
  package static func of(arguments: [String]) -> [String] {
    let words = Array(arguments.prefix { $0 != "--" })
    return words.indices.compactMap { index -> String? in
      let word = words[index]
      guard let equals = word.firstIndex(of: "=") else {
        return index + 1 < words.count ? warning(word, words[index + 1]) : nil
      }
      return warning(String(word[..<equals]), String(word[equals...].dropFirst()))
    }
  }

  package static func of(variables: [String]) -> [String] {
    let prefix = "DISTLOG_"
    return variables.sorted().compactMap { variable -> String? in
      let name = String(variable.dropFirst(prefix.count))
      guard variable.hasPrefix(prefix), !ClientVariables.all.contains(name) else { return nil }
      return Nearest.misspelt(as: name, among: ClientVariables.all).map {
        "the environment variable \(variable) has no effect; did you mean \(prefix)\($0)?"
      }
    }
  }

  private static func warning(_ flag: String, _ value: String) -> String? {
    if flag == "--log", value.isEmpty { return "--log is empty, which means the log \"default\"" }
    let isPosition = ["--from", "--to"].contains(flag)
    if value.hasPrefix("+") || value.hasPrefix("-"), let number = UInt64(value) {
      if flag == "-n" { return "-n \(value) is a number of records; --from names where to start" }
      guard isPosition || ["--before", "--expect-offset"].contains(flag) else { return nil }
      return "\(flag) \(value) is the offset \(number), not a distance"
        + (flag == "--to" ? "; `cursor set` has --by \(number), `consume` has -n \(number)" : "")
    }
    if ["--at", "--timestamp"].contains(flag) || isPosition && value.hasPrefix("@"),
      case let digits = value.drop(while: { $0 == "@" }), UInt64(digits) != nil,
      [4, 6, 8].contains(digits.count), digits.hasPrefix("20")
    {
      return "\(flag) \(value) counts seconds since 1970; a date is written as 2026-01-31"
    }
    if flag == "--key-sep", ["\\t", "\\n", "\\r", "\\x"].contains(where: value.hasPrefix) {
      return "--key-sep \(value) is these \(value.count) characters, not an escape;"
        + " for the character itself, write $'\(value)' in bash or zsh"
    }
    if ["--retention-age", "--expires-in"].contains(flag), value.hasSuffix("m"),
      let count = UInt64(value.dropLast())
    {
      return "\(flag) \(value) is minutes, not months; write \(count)min, or days as in 30d"
    }
    return nil
  }
}
