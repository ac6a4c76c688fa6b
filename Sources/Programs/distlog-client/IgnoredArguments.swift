import ClientProgram

/// A command with flags that have no effect in some combinations. Released versions accept them, so they get a warning.
protocol IgnoresArguments {
  var ignoredArguments: [String] { get }
}

extension ProduceCommand: IgnoresArguments {
  var ignoredArguments: [String] {
    var found: [String] = []
    if !values.isEmpty, frame != .lines {
      found.append("--frame has no effect on values in arguments: each is written as it is")
    }
    if values.isEmpty, frame == .json, keySep != nil {
      found.append("--key-sep has no effect with --frame json, whose lines have \"key\"")
    }
    if maxInFlight > usableInFlight {
      found.append(
        "--max-in-flight above \(usableInFlight) has no effect without --no-idempotent"
      )
    }
    return found
  }
}

extension BackupWriteCommand: IgnoresArguments {
  var ignoredArguments: [String] {
    force && file == "-" ? ["--force has no effect on standard output"] : []
  }
}

extension LogSettingOptions {
  fileprivate var repeatedLabels: [String] {
    Dictionary(grouping: Set(label)) { $0.prefix { $0 != "=" } }.filter { $0.value.count > 1 }
      .map { "--label \($0.key) is repeated: only its last value counts" }.sorted()
  }
}

extension LogCreateCommand: IgnoresArguments {
  var ignoredArguments: [String] { settings.repeatedLabels }
}

extension LogSetCommand: IgnoresArguments {
  var ignoredArguments: [String] { settings.repeatedLabels }
}

extension ContextSaveCommand: IgnoresArguments {
  var ignoredArguments: [String] {
    connection.context == nil
      ? [] : ["--context has no effect on this command; it saves flags and variables"]
  }
}

/// A command that calls no server, and so ignores most connection flags.
protocol OfflineVerb: Verb, IgnoresArguments {
  /// The connection flags that it does use.
  var usedFlags: [String] { get }
}

extension OfflineVerb {
  var usedFlags: [String] { [] }

  var ignoredArguments: [String] {
    let given: [(flag: String, value: String?)] = [
      ("--context", connection.context), ("--servers", connection.servers.first),
      ("--ca", connection.ca), ("--cert", connection.cert), ("--key", connection.key),
      ("--token-file", connection.tokenFile), ("--server-name", connection.serverName),
      ("--timeout", connection.timeout), ("--user", connection.user),
      ("--password-file", connection.passwordFile),
    ]
    let advice: String =
      usedFlags.isEmpty ? "" : "; it takes \(usedFlags.joined(separator: " and "))"
    return given.filter { $0.value != nil && !usedFlags.contains($0.flag) }
      .map { "\($0.flag) has no effect on this command, which calls no server\(advice)" }
  }
}

extension CertCreateCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertRevokeCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertCheckCommand: OfflineVerb { var usedFlags: [String] { ["--ca", "--key"] } }
extension TokenMintCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertShowCommand: OfflineVerb {}
extension BackupInspectCommand: OfflineVerb {}
extension ContextListCommand: OfflineVerb {}
extension ContextUseCommand: OfflineVerb {}
extension ContextShowCommand: OfflineVerb {}
extension ContextDeleteCommand: OfflineVerb {}
