/// Runs the real `distlog-client`.
package struct DistlogClientProcess: Sendable {
  private let connection: [String]

  /// - Parameter identity: the name of the client's certificate.
  package init(_ server: ServerProcess, as identity: String = "root") {
    let folder = server.certificates
    connection = [
      "--servers", server.address, "--ca", "\(folder)/ca.pem", "--cert",
      "\(folder)/\(identity).pem", "--key", "\(folder)/\(identity)-key.pem", "--timeout", "50s",
    ]
  }

  package func run(
    _ arguments: [String], input: String = "", timeoutSeconds: Double = 60
  ) async throws -> Subprocess {
    let options = connection
    return try await blocking {
      try Subprocess.run(
        // Options come first, because after `produce`, --key is the key of a record.
        [try Programs.path("distlog-client")] + options + arguments, input: input,
        timeoutSeconds: timeoutSeconds)
    }
  }
}
