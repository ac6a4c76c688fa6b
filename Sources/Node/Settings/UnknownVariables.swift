internal import AccessControl
internal import LogAPI

/// Finds environment variables that look like settings, but are none. Others with the prefix are left alone: clients
/// have some, and Kubernetes sets `DISTLOG_PORT` and more for a service named distlog.
enum UnknownVariables {
  private static let prefix = "DISTLOG_"

  static func warnings(_ variables: [String]) -> [String] {
    let known = Setting.all.map { String($0.environment.dropFirst(prefix.count)) } + ["CONFIG"]
    return variables.sorted().compactMap { variable -> String? in
      let name = String(variable.dropFirst(prefix.count))
      guard variable.hasPrefix(prefix), !known.contains(name), !ClientVariables.all.contains(name)
      else { return nil }
      // Also a part of a name, such as DATA_DIR.
      let meant =
        Nearest.misspelt(as: name, among: known) ?? known.first { "_\($0)_".contains("_\(name)_") }
      let group = name.prefix { $0 != "_" }.lowercased()
      guard meant != nil || Setting.isGroup(group) || group == "config" else { return nil }
      let hint = meant.map { "did you mean \(prefix)\($0)?" } ?? "`distlogd check` lists them"
      return "the environment variable \(variable) is no setting, and has no effect; \(hint)"
    }
  }
}
