internal import Glibc
import LogAPI

/// Rewrites arguments that ArgumentParser cannot express, such as `tail -5`, into a form that it accepts.
package enum ArgumentRewriting {
  package static func rewritten(_ arguments: [String]) throws(ProgramFailure) -> [String] {
    let arguments = withPlainValues(arguments)
    try refusePassword(in: arguments)
    guard let verb = verbIndex(arguments[...]) else { return arguments }
    let before = Array(arguments[...verb])
    let after = arguments[(verb + 1)...]
    if ["consume", "cat", "tail"].contains(arguments[verb]) { try refuseMistakenFilter(after) }
    switch arguments[verb] {
    case "produce", "erase":
      try refuseMistakenKey(before, after)
      return before + renamingKey(after, to: "--record-key")
    case "token": return before + renamingKey(after, to: "--signing-key")
    case "tail": return before + countingLines(after)
    default: return arguments
    }
  }

  /// Each flag with the text after its `=`, or else with the next word, which is its value if it takes one.
  package static func options(in arguments: [String]) -> [(flag: String, value: String)] {
    let words: [String] = Array(arguments.prefix { $0 != "--" })
    return zip(words, words.dropFirst() + [""]).filter { $0.0.hasPrefix("-") }.map { word, next in
      let flag: String = String(word.prefix { $0 != "=" })
      return (flag, flag == word ? next : String(word.dropFirst(flag.count + 1)))
    }
  }

  /// The options whose values are counts or offsets, which ArgumentParser reads only as digits.
  private static let counts: Set = [
    "-n", "--max", "--lag", "--batch", "--rate", "--max-in-flight", "--in-flight", "--clients",
    "--kills", "--days", "--before", "--expect-offset", "--records",
    "--slots", "--max-attempts", "--concurrency", "--max-jobs", "--offset", "--unchanged-since",
  ]
  private static let paths: Set = [
    "--ca", "--tls-ca", "--cert", "--tls-cert", "--tls-key", "--token-file", "--file",
    "--signing-key", "--password-file", "--new-password-file", "--post-token-file", "--post-ca",
    "--keys-from",
  ]

  /// Separates values from short options (`-n1`, `-ojson`), and gives values their plain spelling.
  package static func withPlainValues(_ arguments: [String]) -> [String] {
    let end = arguments.firstIndex(of: "--") ?? arguments.endIndex
    var result: [String] = []
    for argument in arguments[..<end] {
      let (short, joined) = (String(argument.prefix(2)), String(argument.dropFirst(2)))
      if !argument.hasPrefix("-") {
        result.append(plain(argument, of: result.last ?? ""))
      } else if isJoined(joined, to: short) {
        result += [short, plain(joined, of: short)]
      } else if let equals = argument.firstIndex(of: "=") {
        let option = String(argument[..<equals])
        result.append(option + "=" + plain(String(argument[equals...].dropFirst()), of: option))
      } else {
        result.append(argument)
      }
    }
    return result + arguments[end...]
  }

  private static func isJoined(_ value: String, to option: String) -> Bool {
    switch option {
    case "-n": CountText.parse(value) != nil
    case "-o": ["json", "table"].contains(value)
    case "-H": value.contains("=") && !value.hasPrefix("=")
    default: false
    }
  }

  private static func plain(_ value: String, of option: String) -> String {
    let count: String? = CountText.parse(value).map { String($0) }
    // `log show` prints "no limit".
    let limit: String = ["none", "no limit"].contains(value.lowercased()) ? "none" : value
    switch LogSetting.all.first(where: { $0.flag == option })?.kind {
    case .toggle: return TypedText.isOn(value).map { $0 ? "on" : "off" } ?? value
    case .count: return count ?? limit
    case .size, .age: return limit
    case .delay, nil: break
    }
    if counts.contains(option), let count { return count }
    if option == "--expires-in" { return limit }
    return paths.contains(option) ? HomePath.expanded(value) : value
  }

  /// Renames `--key` after a command that has a key of its own. Before the command, `--key` is the certificate's private
  /// key, and ArgumentParser cannot tell the two positions apart.
  private static func renamingKey(_ arguments: ArraySlice<String>, to name: String) -> [String] {
    let end = arguments.firstIndex(of: "--") ?? arguments.endIndex
    return arguments[..<end].map { argument in
      guard isOption(argument, "--key") else { return argument }
      return name + argument.dropFirst("--key".count)
    } + arguments[end...]
  }

  /// Rejects `produce --cert FILE --key FILE` and `produce --key FILE.pem`. The user most likely means the certificate's key, but the file's name
  /// would be stored as the key of every record.
  private static func refuseMistakenKey(
    _ before: [String], _ after: ArraySlice<String>
  ) throws(ProgramFailure) {
    let options = after.prefix { $0 != "--" }
    func has(_ words: some Sequence<String>, _ name: String) -> Bool {
      words.contains { isOption($0, name) }
    }
    let namesFile = zip(options, options.dropFirst()).contains {
      $0 == "--key" && $1.hasSuffix(".pem")
    }
    guard has(options, "--key"), namesFile || has(options, "--cert") || has(before, "--cert"),
      !has(options, "--tls-key"), !has(before, "--tls-key"), !has(before, "--key")
    else { return }
    throw ProgramFailure.usage(
      "after \(before.last ?? ""), --key is the records' key, not the certificate's",
      hint: "use --tls-key FILE for the certificate's key, --record-key TEXT for the records'")
  }

  /// Rejects the flags `--key` and `--tag` of `produce` in a read. There `--key` is the certificate's key.
  private static func refuseMistakenFilter(_ after: ArraySlice<String>) throws(ProgramFailure) {
    let hint: String = "to read the records of a key or tag, use --key-filter or --tag-filter"
    let given: [(flag: String, value: String)] = options(in: Array(after))
    for (flag, value) in given {
      if flag == "--tag" { throw .usage("a read has no flag --tag", hint: hint) }
      guard flag == "--key", !value.isEmpty, !value.contains("/"),
        !given.contains(where: { $0.flag == "--cert" }), access(value, F_OK) != 0
      else { continue }
      throw .badCertificateFile(
        "in a read, --key is the certificate's key, and there is no file \"\(value)\"", hint: hint)
    }
  }

  private static func refusePassword(in arguments: [String]) throws(ProgramFailure) {
    let options: ArraySlice<String> = arguments.prefix { $0 != "--" }
    guard options.contains(where: { isOption($0, "--password") || isOption($0, "--new-password") })
    else { return }
    throw ProgramFailure.usage(
      "a password cannot be an argument, which other users of this machine can see",
      hint:
        "log in with --password-file FILE or DISTLOG_PASSWORD; choose a new one with --new-password-file FILE"
    )
  }

  /// Rewrites `tail -5` to `tail -n 5`.
  private static func countingLines(_ arguments: ArraySlice<String>) -> [String] {
    var result: [String] = []
    let flags: Set = ["-f", "--follow", "--linearizable", "--all-partitions"]
    for argument in arguments {
      let digits = argument.dropFirst()
      let isValue = result.last.map {
        $0.hasPrefix("-") && !$0.contains("=") && !flags.contains($0)
      }
      if isValue != true, argument.hasPrefix("-"), !digits.isEmpty,
        digits.utf8.allSatisfy({ (0x30...0x39).contains($0) })
      {
        result += ["-n", String(digits)]
      } else {
        result.append(argument)
      }
    }
    return result
  }

  private static func isOption(_ argument: String, _ name: String) -> Bool {
    argument == name || argument.hasPrefix(name + "=")
  }

  /// Returns the index of the command's name. Assumes that `-o` and long options take a value, except `--help`.
  package static func verbIndex(_ arguments: ArraySlice<String>) -> Int? {
    var index = arguments.startIndex
    while index < arguments.endIndex {
      let argument = arguments[index]
      guard argument.hasPrefix("-") else { return index }
      let takesNext =
        argument.hasPrefix("--")
        ? !argument.contains("=") && argument != "--help" : argument == "-o"
      index += takesNext ? 2 : 1
    }
    return nil
  }
}
