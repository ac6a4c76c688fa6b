import ClientProgram
import CommitLog
import Foundation
import ReplicaRunner
import Settings
import TLS

/// Creates, extends or renews the folders of a cluster. Each step checks its input before it writes.
struct ClusterSetup {
  private let root: PrivateFolder
  private let options: ClusterSetupOptions
  /// The names of `--host`.
  private let hosts: [String]
  private var administrator: PrivateFolder { root.folder("admin") }

  init(_ path: String, _ options: ClusterSetupOptions) throws {
    root = PrivateFolder(path: path.isEmpty ? "." : path)
    self.options = options
    hosts = try options.host.map { try MachineAddress.host($0, allowsWildcard: true) }
  }

  /// Returns what was written, and what to do next.
  func run() throws -> String {
    if options.renew { return try renew() }
    return try options.add.isEmpty ? create() : add()
  }

  private func create() throws -> String {
    let addresses = try MachineAddress.parse(options.servers, defaultPort: 8400)
    let servers = try plan(addresses, ports: options.ports, beside: [])
    let given = try options.ca.map(readGivenAuthority)
    try root.create()
    guard try Set(root.names()).isSubset(of: DataFolder.volumeNames) else {
      let other: String = hasServers ? ", or use --add or --renew" : ""
      throw DevFolderError(description: "\(root.path) is not empty; name another folder\(other)")
    }
    let authority =
      given == nil ? try ClusterAuthority.create(in: root.folder("ca"), days: options.days) : nil
    let ca = authority?.certificate ?? given ?? ""
    let lists: String = try authority?.revocations(for: []) ?? ""
    for server in servers {
      try server.create(among: addresses, ca: ca, options)
      try authority?.issue(to: server, hosts: [server.address.host] + hosts, revocations: lists)
    }
    try writeContext(servers, ca: ca)
    try authority?.issue(toAdministrator: administrator)
    var text =
      list(servers, areComplete: authority != nil) + "\(administrator.path)  for the administrator"
    if let authority {
      text +=
        "\n\(root.file("ca"))     the CA's key: keep it safe, and off the servers\n\n\(authority.expiry)"
    } else {
      text += "; add root.pem and root-key.pem: common name root, clientAuth\n\n"
    }
    if servers.count < 3 { text += "With fewer than three servers, writes stop when one fails.\n" }
    let installed = PrivateFolder(path: options.configDir ?? "/etc/distlog")
    return text + """
      Copy each server's folder to its machine, where the server's user must be able to read it.
      Start the package's unit there, or:

        distlogd serve --config \(DevFolder.quoted(installed.file(ServerFolder.configuration)))

      Then, here:

        source \(DevFolder.quoted(administrator.file("context.sh")))
        distlog-client cluster health --wait

      """
  }

  private func add() throws -> String {
    let existing = try existingServers()
    let model = existing[0]
    let addresses = try MachineAddress.parse(options.add, defaultPort: model.address.port)
    let servers = try plan(addresses, ports: model.ports, beside: existing)
    let authority = try existingAuthority(of: model)
    if authority == nil { try refuseCertificateOptions() }
    try authority?.requireOwn(model)
    let further = authority == nil ? [] : try model.furtherHosts() + hosts
    let lists: String = try authority?.revocations(for: existing) ?? ""
    let seeds: ClusterSeeds = try .init(of: existing, adding: addresses)
    var notes: [String] = []
    for server in servers {
      notes += try server.create(like: model, seeds)
      try authority?.issue(to: server, hosts: [server.address.host] + further, revocations: lists)
    }
    for server in existing {
      try seeds.complete(in: server)
      if (try? authority?.requireOwn(server)) != nil { try server.files.write(lists, to: "ca.crl") }
    }
    if root.has("admin") { try writeContext(existing + servers, ca: model.files.read("ca.pem")) }
    return list(servers, areComplete: authority != nil) + "\n\(authority?.expiry ?? "")"
      + "Settings, rules and files are those of \(model.name). Once copied and started, a server joins by itself.\n"
      + notes.map { "\($0)\n" }.joined() + """

        Also copy again: \(existing.map(\.files.path).joined(separator: ", ")). No restart is needed.
        Each now lists all servers in join.seeds. Until it is copied, a server that loses its disk may form a second cluster.

        """
  }

  private func renew() throws -> String {
    let servers = try existingServers()
    guard let authority = try existingAuthority(of: servers[0]) else {
      throw ConfigurationError(
        "the certificates in \(root.path) are from your own CA: renew them there")
    }
    for server in servers { try authority.requireOwn(server) }
    let lists: String = try authority.revocations(for: servers)
    let seeds: ClusterSeeds = try .init(of: servers)
    for server in servers {
      try authority.issue(
        to: server, hosts: [server.address.host] + server.furtherHosts() + hosts, revocations: lists
      )
      try seeds.complete(in: server)
    }
    try writeContext(servers, ca: servers[0].files.read("ca.pem"))
    try authority.issue(toAdministrator: administrator)
    return list(servers, areComplete: true)
      + "\(administrator.path)  for the administrator\n\n\(authority.expiry)"
      + "Copy the folders again. Servers load the certificates without a restart.\n"
  }

  /// Gives each address a free name.
  private func plan(
    _ addresses: [PeerAddress], ports: [String: Int], beside existing: [ServerFolder]
  ) throws -> [ServerFolder] {
    if let known = existing.first(where: { addresses.map(\.host).contains($0.address.host) }) {
      throw ProgramFailure(
        .usage, code: .usage,
        "two servers would have the host \(known.address.host): \(known.name) has it already",
        hint:
          "to replace its machine or disk, copy \(known.files.path) there again: docs/cluster.md#replace-a-server-that-lost-its-disk"
      )
    }
    try MachineAddress.check(existing.map(\.address) + addresses, ports: Array(ports.values))
    let free = ServerFolder.names.filter { !existing.map(\.name).contains($0) }
    guard addresses.count <= free.count else {
      throw ProgramFailure(
        .usage, code: .usage,
        "there are names for \(ServerFolder.names.count) servers, not \(existing.count + addresses.count)",
        hint: "name fewer, or delete the folders of servers that were removed")
    }
    return zip(free, addresses).map {
      ServerFolder(name: $0, files: root.folder($0), address: $1, ports: ports)
    }
  }

  private var hasServers: Bool {
    ServerFolder.names.contains { root.folder($0).has(ServerFolder.configuration) }
  }

  /// Returns at least one server.
  private func existingServers() throws -> [ServerFolder] {
    guard hasServers else {
      throw DevFolderError(description: "\(root.path) is not a folder of `distlogd init --servers`")
    }
    return try ServerFolder.names.filter(root.has).map { try ServerFolder.read($0, in: root) }
  }

  /// Nil if the cluster was made with `--ca`. A folder `ca` that was only moved away is an error.
  private func existingAuthority(of server: ServerFolder) throws -> ClusterAuthority? {
    let trusted = try CertificateFile(server.files.file("ca.pem")).details.identity
    guard root.has("ca") || CertificateMaker.isForProduction(trusted) else { return nil }
    return try ClusterAuthority(in: root.folder("ca"), days: options.days)
  }

  private func readGivenAuthority(_ path: String) throws -> String {
    try refuseCertificateOptions()
    guard try CertificateFile(path).details.isAuthority else {
      throw ConfigurationError("--ca: \(path) is not a CA certificate")
    }
    let text = try String(contentsOfFile: path, encoding: .utf8)
    guard !text.contains("PRIVATE KEY") else {
      throw ConfigurationError(
        "--ca: \(path) also has a private key, which must not go to the servers")
    }
    return text
  }

  private func refuseCertificateOptions() throws {
    guard options.days != nil || !hosts.isEmpty else { return }
    throw ProgramFailure(
      .usage, code: .usage, "--days and --host have no effect with your own CA",
      hint: "ask that CA for the lifetime and the names")
  }

  private func writeContext(_ servers: [ServerFolder], ca: String) throws {
    let addresses = servers.map(\.address.description).joined(separator: ",")
    try administrator.create()
    try administrator.write(ca, to: "ca.pem")
    try administrator.write(
      """
      # For `source` in bash or zsh. The folder may be moved.
      export DISTLOG_SERVERS=\(DevFolder.quoted(addresses))
      export DISTLOG_CA="$(dirname -- "$(realpath -- "${BASH_SOURCE:-$0}")")/ca.pem"
      export DISTLOG_CERT="${DISTLOG_CA%/*}/root.pem"
      export DISTLOG_KEY="${DISTLOG_CA%/*}/root-key.pem"

      """, to: "context.sh")
  }

  private func list(_ servers: [ServerFolder], areComplete: Bool) -> String {
    servers.map { server in
      let missing =
        "; add server.pem and server-key.pem: common name \(server.name), alternative name \(server.address.host), serverAuth and clientAuth"
      return "\(server.files.path)  for \(server.address.host)\(areComplete ? "" : missing)\n"
    }.joined()
  }
}
