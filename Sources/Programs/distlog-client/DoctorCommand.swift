import ArgumentParser
import ClientProgram
import DistlogClient
import Glibc
import JSON
import TLS

/// Tests each step of a connection in order. The first failure determines the exit code.
struct DoctorCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "doctor", abstract: "Find out why a connection or a write fails.",
    discussion: """
        distlog-client doctor
        distlog-client doctor localhost:8400

      Checks the local certificate, token and password files, DNS, the port, TLS, the access rules, whether the cluster accepts \
      writes, and the addresses that servers advertise. Writes nothing to the log. Exits with the code of the first step \
      that fails: 69, 76, 77 or 78; or 10 if writes have stopped, or if a server is down while others are up.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: ArgumentHelp("The server, instead of --servers.", valueName: "host:port"))
  var address: String?

  @Option(help: ArgumentHelp("The log. (DISTLOG_LOG)", valueName: "name"))
  var log: String?

  func run(_ context: VerbContext) async throws {
    var options = connection
    if let address { options.servers = [address] }
    var report = DoctorReport()
    await examine(options, try context.settings, log: try context.log(log), &report)
    try context.show(json: report.json, table: report.table)
    if let failure = report.failure { throw failure }
  }

  @MainActor
  private func examine(
    _ options: ConnectionOptions, _ environment: ProgramEnvironment, log: String,
    _ report: inout DoctorReport
  ) async {
    let configuration: ClientConfiguration
    do {
      configuration = try options.configuration(environment)
    } catch {
      return report.fail("settings", ProgramFailure(reporting: error))
    }
    report.ok("settings", "CA \(configuration.tls.ca)")
    guard checkFiles(configuration, &report), checkCredentials(configuration, &report) else {
      return
    }
    let reached = configuration.servers.filter { reach($0, configuration, &report) }
    guard !reached.isEmpty else { return }
    await talk(configuration, reached, log: log, &report)
  }

  /// Checks the client's certificate before connecting, because a server that rejects it does not say why.
  private func checkFiles(
    _ configuration: ClientConfiguration, _ report: inout DoctorReport
  ) -> Bool {
    do {
      _ = try TLSContext.client(
        ca: configuration.tls.ca, certificate: configuration.tls.certificate,
        key: configuration.tls.key)
      guard let path = configuration.tls.certificate else {
        if configuration.accessToken == nil, configuration.login == nil {
          report.warn(
            "client certificate", "none is set: servers usually require one (--cert, --key)")
        }
        return true
      }
      let identity = try CertificateFile(path).details.identity
      let now = Int64(time(nil))
      if identity.notAfter < now {
        throw ProgramFailure(
          .configuration, code: .certificateExpired,
          "\(path) has expired on \(identity.notAfter.asTime)", hint: "get a new certificate")
      }
      if identity.notBefore > now {
        throw ProgramFailure(
          .configuration, code: .certificateNotYetValid,
          "\(path) is not valid before \(identity.notBefore.asTime)",
          hint: "check this machine's clock")
      }
      report.ok(
        "client certificate",
        "\(identity.commonName ?? identity.holder), until \(identity.notAfter.asTime)")
      return true
    } catch {
      report.fail("client certificate", error as? ProgramFailure ?? .badCertificateFile("\(error)"))
      return false
    }
  }

  private func checkCredentials(
    _ configuration: ClientConfiguration, _ report: inout DoctorReport
  ) -> Bool {
    do throws(DistlogError) {
      if let token = configuration.accessToken {
        _ = try token.current()
        report.ok("access token", "its file can be read")
      } else if let login = configuration.login {
        _ = try login.credentials()
        report.ok("user", "\(login.user), with the password in \(login.file ?? "DISTLOG_PASSWORD")")
      }
      return true
    } catch {
      report.fail(configuration.login == nil ? "access token" : "user", ProgramFailure(error))
      return false
    }
  }

  private func reach(
    _ server: ServerAddress, _ configuration: ClientConfiguration, _ report: inout DoctorReport
  ) -> Bool {
    switch NetworkProbe.addresses(of: server.host) {
    case .failure(let why):
      report.fail(
        "name",
        ProgramFailure(
          .noServer, code: "DNS", "the name \(server.host) cannot be resolved: \(why)",
          hint: "check the spelling and this machine's DNS settings"))
      return false
    case .success(let addresses):
      report.ok("name", "\(server.host) is \(addresses.joined(separator: ", "))")
      switch NetworkProbe.connect(
        to: addresses, port: server.port, timeout: min(configuration.timeout, .seconds(5)))
      {
      case .failure(let why):
        report.fail(
          "port",
          ProgramFailure(
            .noServer, code: "TCP", "\(server) cannot be reached: \(why)",
            hint:
              "check that distlogd runs there, that it listens on a reachable address, and that no firewall is in between"
          ))
        return false
      case .success(let address):
        report.ok("port", "\(address) accepts connections on \(server.port)")
        return true
      }
    }
  }

  @MainActor
  private func talk(
    _ configuration: ClientConfiguration, _ servers: [ServerAddress], log: String,
    _ report: inout DoctorReport
  ) async {
    var found: (client: DistlogClient, list: ServerList)?
    var answers: [WritesCheck.Answer] = []
    for server in servers {
      var configuration = configuration
      configuration.servers = [server]
      configuration.asksOthers = false
      do throws(DistlogError) {
        let client = try DistlogClient(configuration)
        let list = try await client.servers()
        report.ok("TLS, HTTP/2 and gRPC", "\(server): cluster \(list.clusterID)")
        answers.append(await Self.answer(of: server, client, list))
        // Prefer a member, and one that knows the leader: others refuse the questions that follow.
        let isBetter: Bool = found?.list.leaderID.isEmpty == true && !list.leaderID.isEmpty
        if isBetter || found?.list.servers.isEmpty ?? true { found = (client, list) }
      } catch {
        var failure = Self.explained(error, configuration)
        if error.code == "DEADLINE_EXCEEDED" {
          failure.message = "\(server) accepts connections but does not answer"
        }
        report.fail(
          error.reason == .passwordInvalid ? "password" : "TLS, HTTP/2 and gRPC", failure)
      }
    }
    guard let (client, list) = found else { return }
    report.othersServe()
    await checkRules(client, log: log, &report)
    checkWrites(answers, &report)
    checkAdvertised(list, configuration, &report)
    await client.close()
  }

  /// Returns what one server says about the cluster: its status, or only its server list if the status is forbidden.
  private static func answer(
    of server: ServerAddress, _ client: DistlogClient, _ list: ServerList
  ) async -> WritesCheck.Answer {
    let status = try? await client.clusterStatus()
    let view = status.map { ClusterView(status: $0, servers: list) }
    let isMember = status.map { $0.state != "none" } ?? true
    return WritesCheck.Answer(
      address: "\(server)", clusterID: list.clusterID, serverID: status?.serverID ?? "",
      members: isMember ? list.servers.map(\.id) : [], leaderID: list.leaderID,
      stallReason: view?.stallReason)
  }

  private func checkWrites(_ answers: [WritesCheck.Answer], _ report: inout DoctorReport) {
    let faults = WritesCheck.faults(answers)
    report.dropUnreachable(unless: faults.isEmpty)
    for fault in faults { report.fail("writes", fault) }
    let leader = answers.map(\.leaderID).first { !$0.isEmpty } ?? ""
    if faults.isEmpty { report.ok("writes", "\(leader) is the leader and accepts writes") }
  }

  private static func explained(
    _ error: DistlogError, _ configuration: ClientConfiguration
  ) -> ProgramFailure {
    var failure = ProgramFailure(error)
    let files = [configuration.tls.ca, configuration.tls.certificate].compactMap { $0 }
    let looked = "checked with \(files.joined(separator: " and "))"
    failure.hint = failure.hint.map { "\($0); \(looked)" } ?? looked
    return failure
  }

  /// Tests permissions without writing: the server checks the access rules first, then rejects the empty batch.
  private func checkRules(_ client: DistlogClient, log: String, _ report: inout DoctorReport) async
  {
    var allowed: [String] = []
    var refused: DistlogError?
    let questions: [(String, () async throws(DistlogError) -> Void)] = [
      (
        "produce",
        { () async throws(DistlogError) in
          _ = try await client.produce([], to: log.isEmpty ? "default" : log)
        }
      ),
      (
        "consume",
        { () async throws(DistlogError) in _ = try await client.findOffset(in: log, at: 0) }
      ),
      ("describe", { () async throws(DistlogError) in _ = try await client.describeLog(log) }),
    ]
    for (action, ask) in questions {
      do throws(DistlogError) {
        try await ask()
        allowed.append(action)
      } catch {
        if error.code == "PERMISSION_DENIED" { refused = error } else { allowed.append(action) }
      }
    }
    guard allowed.isEmpty, let refused else {
      return report.ok("access rules", "allowed: \(allowed.joined(separator: ", "))")
    }
    // Few users have rights on the default log.
    if log.isEmpty, client.configuration.login != nil {
      return report.warn(
        "access rules", "nothing is allowed on \"default\"; --log checks another log")
    }
    report.fail("access rules", ProgramFailure(refused))
  }

  private func checkAdvertised(
    _ list: ServerList, _ configuration: ClientConfiguration, _ report: inout DoctorReport
  ) {
    for server in list.servers {
      guard let address = try? ServerAddress(server.address) else {
        report.fail(
          "advertised address",
          ProgramFailure(
            .noServer, code: .advertised,
            "\(server.id) advertises \"\(server.address)\", which is not host:port"))
        continue
      }
      let found = NetworkProbe.addresses(of: address.host).flatMap {
        NetworkProbe.connect(
          to: $0, port: address.port, timeout: min(configuration.timeout, .seconds(5)))
      }
      switch found {
      case .success:
        report.ok("advertised address", "\(server.id) accepts connections at \(address)")
      case .failure(let why):
        report.fail(
          "advertised address",
          ProgramFailure(
            server.isReachable ? .noServer : .unhealthy, code: .advertised,
            "\(server.id) advertises \(address), which cannot be reached from here: \(why)",
            hint: server.isReachable
              ? "set that server's advertise.rpc to an address that clients can reach"
              : "other servers cannot reach it either: check that it is running"))
      }
    }
  }
}

struct DoctorReport {
  private struct Step {
    var name: String
    var state: String
    var detail: String
    var hint: String?
  }

  private var steps: [Step] = []
  /// The first failure. It determines the exit code.
  private(set) var failure: ProgramFailure?

  mutating func ok(_ name: String, _ detail: String) { add(name, "ok", detail) }
  mutating func warn(_ name: String, _ detail: String) { add(name, "warn", detail) }

  mutating func fail(_ name: String, _ why: ProgramFailure) {
    steps.append(Step(name: name, state: "FAIL", detail: why.message, hint: why.hint))
    if failure == nil { failure = why }
  }

  /// Call when at least one server has answered. If another one is unreachable or hangs, the exit code is then 10 (a
  /// check found a problem), not 69 (no server could be reached) or 75 (temporary failure).
  mutating func othersServe() {
    if [.noServer, .temporary].contains(failure?.exitCode) { failure?.exitCode = .unhealthy }
  }

  /// If writes have stopped, forgets the failure of an unreachable server, so that the exit code is about the writes.
  mutating func dropUnreachable(unless isAll: Bool) {
    if !isAll, failure?.exitCode == .unhealthy { failure = nil }
  }

  private mutating func add(_ name: String, _ state: String, _ detail: String) {
    steps.append(Step(name: name, state: state, detail: detail))
  }

  var table: String {
    var table = Table([("STEP", .left), ("", .left), ("", .left)])
    for step in steps { table.add([step.name, step.state, step.detail]) }
    return table.text
  }

  var json: JSONObject {
    let entries: [JSONObject] = steps.map {
      ["step": $0.name, "state": $0.state, "detail": $0.detail, "hint": $0.hint]
    }
    return ["healthy": failure == nil, "steps": entries]
  }
}
