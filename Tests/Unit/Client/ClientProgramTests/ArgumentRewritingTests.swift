import Testing

@testable import ClientProgram

struct ArgumentRewritingTests {
  private func rewritten(_ line: String) throws -> String {
    try ArgumentRewriting.rewritten(line.split(separator: " ").map(String.init))
      .joined(separator: " ")
  }

  @Test(arguments: [
    ("produce --key a v", "produce --record-key a v"),
    ("--key k.pem produce --key=a v", "--key k.pem produce --record-key=a v"),
    ("produce --cert c --tls-key k --key a v", "produce --cert c --tls-key k --record-key a v"),
    ("produce -- --key", "produce -- --key"),
    ("--key k.pem token mint --key t.pem a", "--key k.pem token mint --signing-key t.pem a"),
    ("consume --cert c --key k", "consume --cert c --key k"),
  ])
  func `the option --key after produce and token is a key of their own`(
    typed: String, meant: String
  )
    throws
  {
    #expect(try rewritten(typed) == meant)
  }

  @Test(arguments: [
    "produce --cert c.pem --key k.pem v", "produce --ca ca.pem --cert=c.pem --key=k.pem v",
    "--cert c.pem produce --key k.pem v",
  ])
  func `the option --key after produce and --cert is rejected as ambiguous`(typed: String) {
    #expect { try rewritten(typed) } throws: { error in
      let failure = error as? ProgramFailure
      return failure?.exitCode == .usage && failure?.hint?.contains("--tls-key") == true
    }
  }

  @Test(arguments: [
    ("tail -5", "tail -n 5"), ("tail -f -5", "tail -f -n 5"), ("tail -n 5 -f", "tail -n 5 -f"),
    ("tail --from -5", "tail --from -5"), ("tail --log a -12 -f", "tail --log a -n 12 -f"),
    ("consume -5", "consume -5"),
  ])
  func `tail accepts a number of records like the Unix command tail`(typed: String, meant: String)
    throws
  {
    #expect(try rewritten(typed) == meant)
  }
}
