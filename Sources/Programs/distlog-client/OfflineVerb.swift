import ArgumentParser
import ClientProgram

/// A command that calls no server, and so has no use for most connection flags.
protocol OfflineVerb: Verb {
  /// The connection flags that it does use.
  var usedFlags: [String] { get }
}

extension OfflineVerb {
  var usedFlags: [String] { [] }

  /// Throws if the command has a connection flag that it does not use. Flags before its name are for any command, as in an
  /// alias, except for `--context`: that would seem to choose a CA.
  func refuseUnusedFlags(in arguments: [String]) throws(ProgramFailure) {
    let leading: [String] = Array(arguments[..<(ArgumentRewriting.verbIndex(arguments[...]) ?? 0)])
    let shared: ConnectionOptions? = try? ConnectionOptions.parse(leading)
    let flags: KeyValuePairs<String, KeyPath<ConnectionOptions, String?>> = [
      "--context": \.context, "--servers": \.servers.last, "--ca": \.ca, "--cert": \.cert,
      "--key": \.key, "--token-file": \.tokenFile, "--server-name": \.serverName,
      "--user": \.user, "--password-file": \.passwordFile,
    ]
    for (flag, path) in flags where !usedFlags.contains(flag) {
      guard let value = connection[keyPath: path],
        flag == "--context" || value != shared?[keyPath: path]
      else { continue }
      throw .usage(
        "\(flag) does not apply to this command, which calls no server",
        hint: "leave it out"
          + (usedFlags.isEmpty ? "" : "; the command takes \(usedFlags.joined(separator: " and "))")
      )
    }
  }
}

extension CertCreateCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertRevokeCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertCheckCommand: OfflineVerb { var usedFlags: [String] { ["--ca", "--key"] } }
extension TokenMintCommand: OfflineVerb { var usedFlags: [String] { ["--ca"] } }
extension CertShowCommand: OfflineVerb {}
extension BackupInspectCommand: OfflineVerb {}
extension ContextListCommand: OfflineVerb { var usedFlags: [String] { ["--context"] } }
extension ContextUseCommand: OfflineVerb {}
extension ContextShowCommand: OfflineVerb { var usedFlags: [String] { ["--context"] } }
extension ContextDeleteCommand: OfflineVerb {}
