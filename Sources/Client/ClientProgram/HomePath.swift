internal import Glibc
import LogAPI

/// Expands a `~` that no shell has expanded, as in `--ca=~/ca.pem` or in a context.
package enum HomePath {
  /// A path that exists as it is written stays as it is.
  package static func expanded(_ path: String) -> String {
    guard access(path, F_OK) != 0, let home = getenv("HOME"), home.pointee != 0 else { return path }
    return TypedText.expandingHome(in: path, to: String(cString: home)) ?? path
  }

  /// Expands an argument of the form `PATH` or `--flag=PATH`.
  package static func expanded(argument: String) -> String {
    guard argument.hasPrefix("--"), let equals = argument.firstIndex(of: "=") else {
      return expanded(argument)
    }
    return String(argument[...equals]) + expanded(String(argument[equals...].dropFirst()))
  }
}
