internal import AccessControl
internal import LogAPI

/// Finds environment variables that look like settings, but are none. Others with the prefix are left alone: clients and
/// applications have some, and Kubernetes sets several for each service whose name begins with distlog.
enum UnknownVariables {
  private static let prefix = "DISTLOG_"
  private static let serviceHost: String = "_SERVICE_HOST"
  /// Images set these for what they install. They are also the last words of settings.
  private static let ofImages: [String] = ["VERSION", "URL"]

  static func mistakes(_ variables: [String]) -> [String] {
    let known = Setting.all.map { String($0.environment.dropFirst(prefix.count)) } + ["CONFIG"]
    let ofServices: [String] = variables.filter { $0.hasSuffix(serviceHost) }
      .map { $0.dropLast(serviceHost.count) }.flatMap { ["\($0)_SERVICE_", "\($0)_PORT"] }
    return variables.sorted().compactMap { variable -> String? in
      let name = String(variable.dropFirst(prefix.count))
      guard variable.hasPrefix(prefix), !known.contains(name), !ClientVariables.all.contains(name),
        !ofImages.contains(name), !ofServices.contains(where: variable.hasPrefix)
      else { return nil }
      if let removed = Setting.removed.first(where: { $0.environment == variable }) {
        return "the environment variable \(variable) \(removed.help)"
      }
      let group = name.prefix { $0 != "_" }.lowercased()
      // Also a part of a name, such as RETENTION_AGE.
      let meant =
        group.hasPrefix("data")
        ? "NODE_DATA_DIR"
        : Nearest.misspelt(as: name, among: known)
          ?? known.first { "_\($0)_".contains("_\(name)_") }
      guard meant != nil || Setting.isGroup(group) || group == "config" else { return nil }
      let hint = meant.map { "did you mean \(prefix)\($0)?" } ?? "`distlogd check` lists them"
      return "the environment variable \(variable) is no setting; \(hint)"
    }
  }
}
