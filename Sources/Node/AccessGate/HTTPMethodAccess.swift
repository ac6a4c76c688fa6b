/// Which clients of the HTTP port may call the methods of log.proto. The access rules apply in any case.
package enum HTTPMethodAccess: String, CaseIterable, Sendable {
  /// Those that the gRPC port would admit, too.
  case auto
  case on
  case off
}
