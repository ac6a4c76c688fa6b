import LogAPI

// Declarations of version 0.3.

extension ServerList.Server {
  /// The server's availability zone. Servers report none, so it is empty.
  @available(*, deprecated, message: "servers report no zone")
  public var zone: String {
    get { storedZone }
    set { storedZone = newValue }
  }
}

extension DistlogClient {
  /// Streams a backup of all logs. Throws if `log` is not among them.
  @available(*, deprecated, message: "a backup has all logs: leave out `of:`")
  public func backup(
    of log: String, isolation actor: isolated (any Actor)? = #isolation,
    progress: (_ done: UInt64, _ all: UInt64) -> Void = { _, _ in },
    _ sink: (_ piece: [UInt8]) throws -> Void
  ) async throws {
    try await requireLog(log)
    try await backup(isolation: actor, progress: progress, sink)
  }

  /// Throws if there is no such log. Servers of 1.0 ignore the names in a request for a backup.
  package func requireLog(_ log: String) async throws(DistlogError) {
    if !LogName.isDefault(log) { _ = try await describeLog(log) }
  }
}
