import Foundation
import GroupRunner
import LogAPI
import Settings
import TLS

/// The files that one machine of a cluster gets. They have the names that the Debian package uses.
struct ServerFolder {
  /// The servers' `node.id`s and common names. Each server lists them all as its peers: a further server then changes no
  /// other's files, and no pattern matches a client by accident.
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
    let values = try SettingValues(flags: [:], environment: [:], file: files.file(configuration))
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
      "# `distlogd serve --help` explains all settings.\n" + Self.lines(common)
        + Self.lines(ownSettings(seeds, expected: seeds.count)), to: Self.configuration)
  }

  /// Writes the files of a server that only joins. It gets what was added to `model`, such as a bucket and its key.
  func create(among seeds: [PeerAddress], like model: ServerFolder) throws {
    let own = ownSettings(seeds, expected: 0)
    var isOwn = false
    let common = try TypedText.lines(model.files.read(Self.configuration)).filter { line in
      // An indented line or a list's item belongs to the key above it.
      if line.first?.isLetter == true {
        isOwn = line.hasPrefix("advertise") || own[String(line.prefix { $0 != ":" })] != nil
      }
      return !isOwn && !line.isEmpty
    }
    try files.create()
    for name in try model.files.names()
    where !name.hasPrefix("server.pem") && !name.contains("-key.pem") {
      // A folder may be the data of a server that was started in place.
      if model.files.has("\(name)/") { continue }
      try FileManager.default.copyItem(atPath: model.files.file(name), toPath: files.file(name))
    }
    try files.write(common.map { "\($0)\n" }.joined() + Self.lines(own), to: Self.configuration)
  }

  private func ownSettings(_ seeds: [PeerAddress], expected: Int) -> [String: String] {
    // All addresses, because behind NAT the advertised one is not the machine's own.
    let host = Loopback.contains(address.host) ? address.host : "::"
    var settings = ports.mapValues { "\(PeerAddress(host: host, port: $0))" }
    settings["listen.rpc"] = "\(PeerAddress(host: host, port: address.port))"
    settings["node.id"] = name
    settings["advertise.rpc"] = "\(address)"
    settings["join.seeds"] = seeds.map(\.description).joined(separator: ",")
    settings["join.bootstrapExpect"] = "\(expected)"
    return settings
  }

  private static func lines(_ settings: [String: String]) -> String {
    Setting.all.compactMap { setting in
      settings[setting.key].map { "\(setting.key): '\($0.replacing("'", with: "''"))'\n" }
    }.joined()
  }
}
