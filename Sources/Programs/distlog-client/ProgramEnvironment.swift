import ClientProgram
import Foundation

/// Reads the environment variables `DISTLOG_*`, which replace flags that are not given. An empty one counts as unset.
struct ProgramEnvironment: Sendable {
  /// Settings of a context that was named for this command. They count like flags.
  private var named: [String: String] = [:]
  /// Settings of the context in use. They replace variables that are not set.
  private var current: [String: String] = [:]
  /// What the context may have meant otherwise.
  private(set) var warnings: [String] = []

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
    if let name = flag ?? variable("CONTEXT") {
      let file = try Contexts().open(name)
      (environment.named, environment.warnings) = (file.settings, file.warnings)
      if file.settings["SERVERS"] == nil, variable("SERVERS") != nil {
        environment.warnings.append(
          "the context \(name) has no SERVERS, but DISTLOG_SERVERS is set")
      }
    } else if let contexts = try? Contexts(), let name = contexts.current {
      let file = try contexts.open(name)
      (environment.current, environment.warnings) = (file.settings, file.warnings)
    }
    return environment
  }

  /// The variables that take precedence over the context in use.
  var overriding: [String] {
    (Contexts.keys + ["PASSWORD"]).filter { variable($0) != nil }.map { "DISTLOG_" + $0 }
  }

  /// Whether NO_COLOR is set (https://no-color.org).
  var forbidsColour: Bool { getenv("NO_COLOR") != nil }
}
