import ArgumentParser
import Foundation
import Settings

/// Writes configuration files, certificates and access rules: for a cluster, or for one development server.
struct InitCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "init",
    abstract: "Make configuration files and certificates, for a cluster or one server.",
    discussion: """
        distlogd init prod --servers 10.0.0.1,10.0.0.2,10.0.0.3
        distlogd init prod --add 10.0.0.4
        distlogd init prod --renew
        distlogd init ./log1

      With --servers, it writes a folder to copy to each machine, one for the administrator, and one with the CA's key, \
      which no server needs.

      Without options, it writes a commented configuration file for one server, and certificates for development. Valid \
      certificates and access rules in the folder are kept. If it already has a configuration file, the command fails.
      """)

  @Argument(help: "The folder for the configuration file and certificates; created if missing.")
  var folder = "distlog"

  @OptionGroup var cluster: ClusterSetupOptions

  func run() {
    guard cluster.isGiven else { return writeDevelopmentServer() }
    Exit.write(Exit.orLeave { () throws(any Error) in try ClusterSetup(folder, cluster).run() })
  }

  private func writeDevelopmentServer() {
    let text = Exit.orLeave { () throws(any Error) in
      let folder = try DevFolder(self.folder, nodes: 1)
      let file = folder.file("distlogd.yaml")
      guard !FileManager.default.fileExists(atPath: file) else {
        throw DevFolderError(description: "\(file) exists already; name another folder")
      }
      try folder.provide()
      try folder.replace(file, with: Self.configuration(of: folder), mode: 0o644)
      let context = folder.file("context.sh")
      let address = Setting.named("listen.rpc")?.standard ?? ""
      try folder.replace(
        context, with: folder.context([address], DevCluster.ownPath), mode: 0o600)
      return """
        \(file)

          distlogd check --config \(file)
          distlogd serve --config \(file)

        In another terminal:

          source \(DevFolder.quoted(context))
          distlog-client cluster status

        """
    }
    Exit.write(text)
  }

  /// The text of the configuration file: each setting with its help. Settings without a useful default get a value, or
  /// an example in a comment.
  private static func configuration(of folder: DevFolder) -> String {
    let name = folder.nodes[0]
    let values = [
      "node.id": name, "node.dataDir": folder.file(name), "tls.cert": folder.certificate(name),
      "tls.key": folder.key(name), "tls.ca": folder.certificate("ca"),
      "tls.peerNames": ServerFolder.names.joined(separator: ","),
      "acl.policy": folder.file("policy.csv"),
    ]
    let examples = [
      "listen.http": "127.0.0.1:8080", "listen.health": "127.0.0.1:8081",
      "listen.kafka": "127.0.0.1:9092",
      "auth.jwt.jwks": folder.tokenKeySet, "auth.jwt.issuer": DevFolder.tokenIssuer,
      "auth.jwt.audience": DevFolder.tokenAudience,
    ]
    func line(_ key: String, _ value: String) -> String {
      // In YAML, text with a space or a colon at its end needs quotes.
      let isPlain = !value.contains(" ") && !value.hasSuffix(":")
      return "\(key): \(isPlain ? value : "\"\(value)\"")\n"
    }
    let settings = Setting.all.map { setting in
      let (key, help) = (setting.key, setting.help)
      if let value = values[key] { return "# \(help)\n" + line(key, value) }
      if let example = examples[key] { return "# \(help) Example:\n# " + line(key, example) }
      return "# \(help)\n# " + line(key, setting.standard)
    }
    return """
      # Configuration of distlogd. A line such as "# log.level: info" shows a default: remove "# " to change it.
      # Flags and environment variables win over this file: \(Setting.all[0].flag), \(Setting.all[0].environment).

      \(settings.joined(separator: "\n"))
      """
  }
}
