import LogAPI
import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation

enum OutputForm: String, CaseIterable, ExpressibleByArgument {
  case table
  case json
}

enum ColourChoice: String, CaseIterable, ExpressibleByArgument {
  case auto
  case always
  case never
}

/// The flags shared by all commands: servers, certificates, timeout and output. Accepted before and after the command.
struct ConnectionOptions: ParsableArguments {
  /// Hides these flags in the help of each command, which refers to `help connection`, but not in completion scripts.
  static var visibility: ArgumentVisibility {
    let makesCompletions = CommandLine.arguments.contains {
      $0 == "completion" || $0.hasPrefix("--generate-completion-script")
    }
    return makesCompletions ? .default : .hidden
  }

  @Option(
    help: ArgumentHelp(
      "The servers of the cluster, or some of them. (DISTLOG_SERVERS; default: localhost:8400)",
      valueName: "host:port,..."))
  var servers: [String] = []

  // distlogd's names of these flags are accepted, too, because error messages of both programs mention them.
  @Option(
    name: [.customLong("ca"), .customLong("tls-ca")],
    help: ArgumentHelp("CA certificate to verify servers with. (DISTLOG_CA)", valueName: "file"))
  var ca: String?

  @Option(
    name: [.customLong("cert"), .customLong("tls-cert")],
    help: ArgumentHelp("This client's certificate. (DISTLOG_CERT)", valueName: "file"))
  var cert: String?

  @Option(
    name: [.customLong("key"), .customLong("tls-key")],
    help: ArgumentHelp(
      "The certificate's private key; after `produce`, `erase` and `token`: --tls-key. (DISTLOG_KEY)",
      valueName: "file"))
  var key: String?

  @Option(
    help: ArgumentHelp(
      "A file with an access token to send with every request. (DISTLOG_TOKEN_FILE)",
      valueName: "file"))
  var tokenFile: String?

  @Option(
    help: ArgumentHelp(
      "Log in as this user, whatever the certificate says. (DISTLOG_USER)", valueName: "name"))
  var user: String?

  @Option(
    help: ArgumentHelp(
      "A file with the user's password. (DISTLOG_PASSWORD_FILE, or DISTLOG_PASSWORD for the password itself)",
      valueName: "file"), completion: .file())
  var passwordFile: String?

  @Option(
    help: ArgumentHelp(
      "The name to expect in the servers' certificates, if not the host name. (DISTLOG_SERVER_NAME)",
      valueName: "host"))
  var serverName: String?

  @Option(
    help: ArgumentHelp(
      "Maximum wait for a connection, a response or an acknowledgement. (DISTLOG_TIMEOUT;"
        + " default: 10s)", valueName: "duration"))
  var timeout: String?

  @Option(
    name: [.short, .long],
    help: "Format of results, errors and summaries. (DISTLOG_OUTPUT; default: table)")
  var output: OutputForm?

  @Option(
    help: ArgumentHelp(
      "Saved settings to use instead of flags; see `context`. (DISTLOG_CONTEXT)", valueName: "name"),
    completion: Completion.contexts)
  var context: String?

  @Option(help: "Colour in messages. (DISTLOG_COLOR; default: auto)")
  var color: ColourChoice?

  func outputForm(_ environment: ProgramEnvironment) -> OutputForm {
    output ?? environment["OUTPUT"].flatMap { OutputForm(rawValue: $0) } ?? .table
  }

  func usesColour(_ environment: ProgramEnvironment, on sink: OutputSink) -> Bool {
    switch color ?? environment["COLOR"].flatMap({ ColourChoice(rawValue: $0) }) ?? .auto {
    case .always: true
    case .never: false
    case .auto: sink.isTerminal && !environment.forbidsColour
    }
  }

  func configuration(_ environment: ProgramEnvironment) throws -> ClientConfiguration {
    if output == nil, let text = environment["OUTPUT"], OutputForm(rawValue: text) == nil {
      let forms = OutputForm.allCases.map(\.rawValue).joined(separator: " or ")
      throw ProgramFailure(
        .configuration, code: .badSetting, "DISTLOG_OUTPUT \"\(text)\" is not valid",
        hint: "use \(forms)")
    }
    func path(_ text: String?) -> String? { text.map { HomePath.expanded($0) } }
    guard let ca = path(ca ?? environment["CA"]) else {
      throw ProgramFailure(
        .configuration, code: .noCA, "no CA certificate is set to verify the servers with",
        hint: "give --ca FILE or set DISTLOG_CA; servers always use TLS")
    }
    let tls = ClientConfiguration.TLSFiles(
      ca: ca, certificate: path(cert ?? environment["CERT"]), key: path(try keyFile(environment)))
    var configuration = ClientConfiguration(servers: try addresses(environment), tls: tls)
    let flags: [String: String?] = [
      "USER": user, "PASSWORD_FILE": passwordFile, "TOKEN_FILE": tokenFile, "CERT": cert,
    ]
    let sources: [[String: String]] =
      [flags.compactMapValues { $0 }] + environment.credentials(forCA: ca)
    configuration.login = try LoginChoice.login(in: sources)
    if configuration.login == nil {
      configuration.accessToken = path(sources.compactMap { $0["TOKEN_FILE"] }.first).map(
        AccessToken.file)
    }
    configuration.serverName = serverName ?? environment["SERVER_NAME"]
    if let text = timeout ?? environment["TIMEOUT"] {
      guard let duration = DurationText.parse(text), duration > .zero else {
        throw ProgramFailure(
          timeout == nil ? .configuration : .usage, code: .badSetting,
          "\(timeout == nil ? "DISTLOG_TIMEOUT" : "--timeout") \"\(text)\" is not valid",
          hint: "use \(DurationValue.forms)")
      }
      configuration.timeout = duration
    }
    return configuration
  }

  /// What a context saves: the flags that are given, and the environment's settings for the others. Paths are absolute, so
  /// that the context works in every folder.
  func settings(_ environment: ProgramEnvironment) throws -> [String: String] {
    var settings: [String: String] = [:]
    for key in Contexts.keys { settings[key] = environment[key] }
    if !servers.isEmpty { settings["SERVERS"] = servers.joined(separator: ",") }
    settings["SERVERS"] = settings["SERVERS"].map { TypedText.words($0).joined(separator: ",") }
    settings["SERVER_NAME"] = serverName ?? settings["SERVER_NAME"]
    settings["TIMEOUT"] = timeout ?? settings["TIMEOUT"]
    let login: UserLogin? = try configuration(environment).login
    settings["USER"] = login?.user
    settings["PASSWORD_FILE"] = login?.file.map { URL(fileURLWithPath: $0).path }
    if login != nil { settings["TOKEN_FILE"] = nil }
    for (key, flag) in [("CA", ca), ("CERT", cert), ("KEY", key), ("TOKEN_FILE", tokenFile)] {
      settings[key] = (flag ?? settings[key]).map {
        URL(fileURLWithPath: HomePath.expanded($0)).path
      }
    }
    return settings
  }

  /// Adds the server addresses to a timeout error that has no hint yet.
  func namingServers(
    in failure: ProgramFailure, _ environment: ProgramEnvironment
  ) -> ProgramFailure {
    guard failure.code == "DEADLINE_EXCEEDED", failure.hint == nil,
      let servers = try? addresses(environment.using(context: context))
    else { return failure }
    var failure = failure
    let names = servers.map { "\($0)" }.joined(separator: ", ")
    failure.hint =
      "no response in time from \(names); `distlog-client doctor` shows which server hangs"
    return failure
  }

  private func keyFile(_ environment: ProgramEnvironment) throws(ProgramFailure) -> String? {
    let hasCertificate = (cert ?? environment["CERT"]) != nil
    let key = key ?? environment["KEY"]
    guard hasCertificate == (key != nil) else {
      throw ProgramFailure(
        .configuration, code: .noKey,
        hasCertificate
          ? "a certificate is set, but no key for it" : "a key is set, but no certificate",
        hint: "give both --cert and --tls-key, or DISTLOG_CERT and DISTLOG_KEY")
    }
    return key
  }

  private func addresses(_ environment: ProgramEnvironment) throws -> [ServerAddress] {
    let texts = servers.isEmpty ? [environment["SERVERS"] ?? "localhost:8400"] : servers
    return try texts.flatMap(TypedText.words).map { try ServerAddress($0) }
  }
}
