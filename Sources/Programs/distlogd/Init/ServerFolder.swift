import Foundation
import ReplicaRunner
import LogAPI
import Settings
import TLS

/// The files that one machine of a cluster gets. They have the names that the Debian package uses.
struct ServerFolder {
  /// The servers' `node.id`s and common names. Each server lists them all as its peers: a further server then needs no
  /// other's restart, and no pattern matches a client by accident.
  static let names: [String] = (1...9).map { "node\($0)" }
  static let configuration: String = "distlogd.yaml"

  let name: String
  let files: PrivateFolder
  let address: PeerAddress
  /// The ports besides gRPC's that listen where it does, by setting.
  let ports: [String: Int]

  /// Reads an existing folder.
  static func read(_ name: String, in root: PrivateFolder) throws -> ServerFolder {
    let files = root.folder(name)
    let values = try settings(in: files)
    guard let address = PeerAddress(values["advertise.rpc"].text) else {
      throw ConfigurationError("\(files.file(configuration)): advertise.rpc must be host:port")
    }
    var ports: [String: Int] = [:]
    for key in ["listen.http", "listen.kafka", "listen.health"] {
      if let listen = PeerAddress(values[key].text), [address.host, "::"].contains(listen.host) {
        ports[key] = listen.port
      }
    }
    return ServerFolder(name: name, files: files, address: address, ports: ports)
  }

  static func settings(in files: PrivateFolder) throws -> SettingValues {
    try SettingValues(flags: [:], environment: [:], file: files.file(configuration))
  }

  /// The names in the server's certificate besides its own.
  func furtherHosts() throws -> [String] {
    let identity = try CertificateFile(files.file("server.pem")).details.identity
    return try (identity.dnsNames + identity.ipAddresses.map { try MachineAddress.host($0) })
      .filter { $0 != address.host }
  }

  /// Writes all files of one of the first servers, except those that its CA signs.
  func create(among seeds: [PeerAddress], ca: String, _ options: ClusterSetupOptions) throws {
    let installed = PrivateFolder(path: options.configDir ?? "/etc/distlog")
    var common: [String: String] = [
      "node.dataDir": options.dataDir ?? "/var/lib/distlog/data",
      "tls.cert": installed.file("server.pem"), "tls.key": installed.file("server-key.pem"),
      "tls.ca": installed.file("ca.pem"), "tls.peerNames": Self.names.joined(separator: ","),
      "tls.clientAuth": "optional", "acl.policy": installed.file("policy.csv"),
      "health.metrics": "off",
    ]
    if options.ca == nil { common["tls.crl"] = installed.file("ca.crl") }
    try files.create()
    try files.write(ca, to: "ca.pem")
    try files.write(
      """
      # The administrator. `distlog-client acl grant` stores the rules of others in the cluster.
      \(DevFolder.administratorRules)

      """, to: "policy.csv")
    try files.write(
      "# `distlogd serve --help` explains all settings.\n" + ConfigurationEditor.lines(common)
        + ConfigurationEditor.lines(ownSettings(ClusterSeeds(seeds))), to: Self.configuration)
  }

  /// Writes the files of a further server. It gets what was added to `model`, such as a bucket and its key.
  /// - Returns: a sentence for each thing that is left to the operator.
  func create(like model: ServerFolder, _ seeds: ClusterSeeds) throws -> [String] {
    let values: SettingValues = try Self.settings(in: model.files)
    var own: [String: String] = ownSettings(seeds)
    own["advertise.kafka"] = ""
    for (key, file) in ["tls.cert": "server.pem", "tls.key": "server-key.pem"] {
      let path: String = values[key].text
      let new: String = (path.lastIndex(of: "/").map { String(path[...$0]) } ?? "") + file
      if new != path { own[key] = new }
    }
    let text: String = try ConfigurationEditor.text(
      of: model.files.file(Self.configuration), setting: own)
    try files.create()
    var notes: [String] = try copyFiles(of: model, values).map {
      "Not copied to \(name), because no shared setting names it: \(model.files.file($0))"
    }
    try files.write(text, to: Self.configuration)
    if !values["advertise.kafka"].text.isEmpty {
      notes.append("\(model.name) has an advertise.kafka: give \(name) its own.")
    }
    if !values["external.hosts"].text.isEmpty {
      notes.append(
        "external.hosts, on all servers, and \(name)'s external.cert need a name for \(name).")
    }
    return notes
  }

  /// Leaves out what is the model's own: its certificate, its key and its data. Returns the names of further folders and
  /// keys that no setting needs, and that may be its own, too.
  private func copyFiles(of model: ServerFolder, _ values: SettingValues) throws -> [String] {
    func parts(_ key: String) -> [String] {
      values[key].text.split(separator: "/").map(String.init)
    }
    let ownKeys: [String] = ["tls.cert", "tls.key", "node.dataDir"]
    let shared: [String] = Setting.all.filter { $0.isPath && !ownKeys.contains($0.key) }.flatMap {
      parts($0.key)
    }
    let own: [String] = ownKeys.compactMap { parts($0).last } + [Self.configuration]
    var left: [String] = []
    for name in try model.files.names().sorted() where !own.contains(name) {
      let mayBeOwn: Bool =
        name.hasPrefix("server.pem") || name.contains("-key.pem") || model.files.has("\(name)/")
      if mayBeOwn, !shared.contains(name) {
        left.append(name)
        continue
      }
      try FileManager.default.copyItem(atPath: model.files.file(name), toPath: files.file(name))
      // The model's key may be in a folder that also has shared files.
      for key in ["tls.cert", "tls.key"] where parts(key).dropLast().contains(name) {
        unlink(files.file(parts(key).drop { $0 != name }.joined(separator: "/")))
      }
    }
    return left
  }

  private func ownSettings(_ seeds: ClusterSeeds) -> [String: String] {
    // All addresses, because behind NAT the advertised one is not the machine's own.
    let host = Loopback.contains(address.host) ? address.host : "::"
    var settings = ports.mapValues { "\(PeerAddress(host: host, port: $0))" }
    settings["listen.rpc"] = "\(PeerAddress(host: host, port: address.port))"
    settings["node.id"] = name
    settings["advertise.rpc"] = "\(address)"
    return settings.merging(seeds.settings) { $1 }
  }
}
