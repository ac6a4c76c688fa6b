/// The environment variables of `distlog-client`, without the prefix `DISTLOG_`. A server often runs in the same shell.
package enum ClientVariables {
  /// Those that a context can have.
  package static let ofContext = [
    "SERVERS", "CA", "CERT", "KEY", "TOKEN_FILE", "SERVER_NAME", "TIMEOUT", "LOG", "USER",
    "PASSWORD_FILE",
  ]
  package static let all = ofContext + ["CONTEXT", "OUTPUT", "COLOR", "PASSWORD"]
}
