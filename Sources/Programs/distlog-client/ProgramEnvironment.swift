import ClientProgram
import Foundation
import LogAPI

/// Reads the environment variables `DISTLOG_*`, which replace flags that are not given. An empty one counts as unset.
struct ProgramEnvironment: Sendable {
  /// Settings of a context that was named for this command. They count like flags.
  private var named: [String: String] = [:]
  /// Settings of the context in use. They replace variables that are not set.
  private var current: [String: String] = [:]

  subscript(name: String) -> String? { named[name] ?? variable(name) ?? current[name] }

  /// The sources of credentials for servers of this CA, by precedence. A context's token or password is only for the CA of
  /// the same context.
  func credentials(forCA ca: String) -> [[String: String]] {
    func own(_ context: [String: String]) -> [String: String] {
      let path = URL(fileURLWithPath: ca).path
      let isForCA: Bool = context["CA"].map({ HomePath.expanded($0) }) ?? path == path
      return context.filter { isForCA || $0.key == "CERT" || $0.key == "USER" }
    }
    var variables: [String: String] = [:]
    for name in Contexts.keys + ["PASSWORD"] { variables[name] = variable(name) }
    return [own(named), variables, own(current)]
  }

  private func variable(_ name: String) -> String? {
    guard let value = getenv("DISTLOG_\(name)") else { return nil }
    let text = String(cString: value)
    return text.isEmpty ? nil : text
  }

  /// The same environment with a context: that of the flag `--context`, of DISTLOG_CONTEXT, or the one in use.
  func using(context flag: String?) throws -> ProgramEnvironment {
    var environment = self
    if let name = namedContext(flag) {
      environment.named = try Contexts().read(name)
      guard environment.named["SERVERS"] != nil || variable("SERVERS") == nil else {
        throw ProgramFailure(
          .configuration, code: .badContext,
          "the context \(name) has no SERVERS, so DISTLOG_SERVERS would choose its cluster",
          hint: "unset DISTLOG_SERVERS, or save the context with --servers")
      }
    } else if let contexts = try? Contexts(), let name = contexts.current {
      environment.current = try contexts.read(name)
    }
    return environment
  }

  /// The context that takes the place of the one in use.
  func namedContext(_ flag: String?) -> String? { flag ?? variable("CONTEXT") }

  /// Throws if variables would give later commands another cluster, identity or log than the context's.
  ///
  /// - Parameter name: nil for no context.
  func requireEffect(ofContext name: String?, _ settings: [String: String]) throws(ProgramFailure) {
    var keys: [String] = Contexts.keys.filter { key in
      guard name != nil, key != "TIMEOUT", let value = variable(key) else { return false }
      guard let own = settings[key] else {
        return ["SERVERS", "CERT", "USER", "TOKEN_FILE"].contains(key)
      }
      return Self.comparable(own, of: key) != Self.comparable(value, of: key)
    }
    if settings["PASSWORD_FILE"] != nil, variable("PASSWORD") != nil { keys.append("PASSWORD") }
    if let other = variable("CONTEXT") { keys = other == name ? [] : keys + ["CONTEXT"] }
    guard !keys.isEmpty else { return }
    let variables: [String] = keys.map { "DISTLOG_" + $0 }
    throw ProgramFailure(
      .configuration, code: .badContext,
      "\(variables.joined(separator: ", ")) would override "
        + (name.map { "the context \($0)" } ?? "this choice") + " in this shell",
      hint: "run `unset \(variables.joined(separator: " "))` first"
        + (name.map { ", or give each command --context \($0)" } ?? ""))
  }

  private static func comparable(_ value: String, of key: String) -> Set<String> {
    if key == "SERVERS" { return Set(TypedText.words(value)) }
    let isPath: Bool = ContextFile.paths.contains(key)
    return [isPath ? URL(fileURLWithPath: HomePath.expanded(value)).standardized.path : value]
  }

  /// Whether NO_COLOR is set (https://no-color.org).
  var forbidsColour: Bool { getenv("NO_COLOR") != nil }
}
