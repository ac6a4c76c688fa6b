import ArgumentParser
import ClientProgram
import Foundation
import ReplicaRunner
import HTTP1
import LogAPI

/// Asks a server whether it is ready, for probes that run a command.
struct HealthCheck: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "healthcheck",
    abstract: "Ask a server on its health port whether clients should use it.",
    discussion: """
        distlogd healthcheck 127.0.0.1:8081
        distlogd healthcheck 127.0.0.1:8081 --live

      Needs no certificate. The address is that of the server's setting listen.health. Prints each check. Exits 0 if the server \
      is ready, 10 if it is not, 69 if no health port responds at the address.
      """)

  @Argument(help: "host:port of the server's health port. (DISTLOG_LISTEN_HEALTH)")
  var address: String?
  @Flag(
    help: "Ask only whether the process works, not whether it is ready: for probes that restart it."
  )
  var live = false
  @Option(help: ArgumentHelp("Maximum wait for the response.", valueName: "duration"))
  var timeout = "3s"

  private static let timeouts = Duration.milliseconds(100)...Duration.seconds(600)

  func validate() throws {
    guard let duration = DurationText.parse(timeout), Self.timeouts.contains(duration) else {
      throw ValidationError(
        "--timeout \"\(timeout)\" is not a duration from 100ms to 10min, such as 500ms or 3s")
    }
    guard let text = address ?? Self.fromEnvironment else {
      throw ValidationError(
        "name the server's health port, for example 127.0.0.1:8081, or set DISTLOG_LISTEN_HEALTH")
    }
    guard PeerAddress(text) != nil else { throw ValidationError("\"\(text)\" is not host:port") }
  }

  private static var fromEnvironment: String? {
    ProcessInfo.processInfo.environment["DISTLOG_LISTEN_HEALTH"]
  }

  func run() async throws {
    guard var target = (address ?? Self.fromEnvironment).flatMap({ PeerAddress($0) }),
      let timeout = DurationText.parse(timeout)
    else { preconditionFailure("validate() accepted a missing address or an invalid duration") }
    // A server that listens on all addresses can be reached at loopback.
    // "::" includes IPv4, and many containers have no ::1.
    if target.host == "0.0.0.0" || target.host == "::" { target.host = "127.0.0.1" }
    let answer: HTTPClientConnection.Response
    do {
      let page: String = live ? "/livez" : "/readyz?verbose"
      answer = try await HTTPClientConnection.get(
        HTTPAddress(host: target.host, port: target.port, target: page), maxBytes: 64 << 10,
        timeout: timeout)
    } catch {
      Exit.leave(
        HealthPortError(
          description: "\(target): \(error): is the server running, and is this its"
            + " listen.health?"))
    }
    let isReady = answer.status == 200
    let body = String(decoding: answer.body, as: UTF8.self)
    // Other ports respond, too: listen.rpc, for example, with status 400 and a text about TLS.
    guard body.hasSuffix(isReady ? "ok\n" : "not ready\n") else {
      Exit.leave(
        HealthPortError(
          description: "\(target) is not a health port: it answers with HTTP status"
            + " \(answer.status). Give the address in the server's listen.health"))
    }
    Exit.write(body)
    guard isReady else { throw ArgumentParser.ExitCode(10) }
  }
}

/// The reason why `distlogd healthcheck` cannot say how the server is.
struct HealthPortError: Error, CustomStringConvertible {
  let description: String
}
