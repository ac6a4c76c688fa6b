import Testing

/// Runs a test whose client has to do some things before its timeout, and then reach it. `body` multiplies its timeouts by the
/// factor. A machine that was too slow is given longer ones; a defect fails with all of them.
func stretching(_ body: (_ factor: Int) async throws -> Void) async throws {
  for factor in [1, 3] {
    let issues = Occurrence()
    try await withKnownIssue("repeated with longer timeouts", isIntermittent: true) {
      try await body(factor)
    } matching: { _ in
      issues.happened()
      return true
    }
    if issues.times == 0 { return }
  }
  try await body(9)
}
