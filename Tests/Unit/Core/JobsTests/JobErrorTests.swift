import Jobs
import Testing

@Suite struct JobErrorTests {
  @Test(arguments: [
    ("user 17 not found\n  at line 3", "user # not found"),
    ("timeout after 30s on node12\r\nmore", "timeout after #s on node#"),
    ("<Task at 0x7f3a9c> 550e8400-e29b-41d4-a716-446655440000", "<Task at #> #-#-#-#-#"),
    ("10.0.0.7:5432 is dead, café", "#.#.#.#:# is dead, café"),
    ("\r\n  ValidationError: 1\nmore", "ValidationError: #"),
    ("", "(no text)"), ("\n", "(no text)"),
  ])
  func `an error is grouped by its first line, with numbers masked`(_ error: String, _ line: String)
  {
    #expect(JobError(error).line == line)
  }

  @Test(arguments: [
    (
      "the command exited with code 1: Traceback (most recent call last):\n  File \"a.py\", line 3, in <module>\n"
        + "    mail(17)\n    ~~~~^^^^\nsmtplib.SMTPDataError: user 17\nhas no mailbox",
      "smtplib.SMTPDataError: user #"
    ),
    ("KeyError: 'id'\n  File \"a.py\", line 3, in run", "KeyError: 'id'"),
    (
      "the command exited with code 1: /a.js:1\nthrow e\n^\n\nTypeError: no 5\n    at f (/a.js:1:7)\n\nNode.js v18",
      "TypeError: no #"
    ),
    ("the route has answered 422: order 17", "the route has answered 422: order #"),
    ("the command exited with code 3", "the command exited with code 3"),
    ("wrong code 48151", "wrong code #"),
  ])
  func `each exception and each status has a line of its own`(_ error: String, _ line: String) {
    #expect(JobError(error).line == line)
  }

  @Test func `a text is searched in the whole error, but not in its masked line`() {
    let error = JobError("user 17 not found\n  at line 3")
    let texts = [
      "user 17", "line 3", "", "user # not found", "user 18", "line #", "User", "line 34",
    ]
    #expect(texts.filter { error.has(Array($0.utf8)) } == Array(texts.prefix(3)))
  }
}
