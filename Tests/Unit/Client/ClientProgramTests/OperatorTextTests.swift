import DistlogClient
import Testing

@testable import ClientProgram

/// Tests what operators read before records or servers are removed, and after a failure.
struct OperatorTextTests {
  @Test func `offsets are printed as the first and the last one`() {
    #expect(RecordsText.format(60..<205_840) == "205,780 records, offsets 60-205839")
    #expect(RecordsText.format(7..<8) == "1 record, offset 7")
    #expect(RecordsText.format(7..<7) == "no records")
    #expect(RecordsText.offsets(0..<200_000) == "0-199999")
  }

  @Test func `before a server is removed, the text says how many failures would stop writes`() {
    #expect(
      RemovalText.format("node1", leads: true, votersLeft: 2)
        == "node1, the leader, from the cluster. 2 servers remain; if one fails, writes stop")
    #expect(
      RemovalText.format("a", leads: false, votersLeft: 1).hasSuffix("if it fails, writes stop"))
    #expect(
      RemovalText.format("a", leads: false, votersLeft: 3).hasSuffix("if 2 fail, writes stop"))
    #expect(
      RemovalText.format("a", leads: false, votersLeft: 4).hasSuffix("if 2 fail, writes stop"))
    #expect(
      RemovalText.format("a", leads: false, votersLeft: 2, down: ["b"])
        == "a from the cluster. Writes stop at once: b is down, and 1 of 2 servers is not a majority"
    )
    #expect(
      RemovalText.format("a", leads: false, votersLeft: 4, down: ["b"]).hasSuffix(
        "4 servers remain, of which b is down; if 1 more fails, writes stop"))
    #expect(
      RemovalText.format("a", leads: false, votersLeft: nil) == "a, a learner, from the cluster")
  }

  @Test func `a removal is recognised if it leaves no majority up`() {
    #expect(RemovalText.stopsWrites(votersLeft: 2, down: 1))
    #expect(RemovalText.stopsWrites(votersLeft: 0, down: 0))
    #expect(!RemovalText.stopsWrites(votersLeft: 1, down: 0))
    #expect(!RemovalText.stopsWrites(votersLeft: 3, down: 1))
    #expect(
      RemovalText.format("a", leads: true, votersLeft: 0).hasSuffix("It is the last voter"))
  }

  @Test func `a denied request is reported with the rule that would allow it`() {
    func denied(_ action: String) -> ProgramFailure {
      ProgramFailure(
        DistlogError(
          .server, code: "PERMISSION_DENIED", reason: "ACL_DENIED", "as proglog has it",
          metadata: ["subject": "nobody", "action": action, "object": "default"]))
    }
    #expect(denied("cluster.read").message == "\"nobody\" may not read the cluster's status")
    #expect(denied("cluster.read").hint?.contains("`p, nobody, *, cluster.read`") == true)
    #expect(denied("produce").message == "\"nobody\" may not write to log \"default\"")
  }

  @Test func `a refused client reads which credentials to check`() {
    func hint(_ reason: String, isOutcomeUnknown: Bool = false) -> String {
      let error = DistlogError(
        .server, code: "UNAUTHENTICATED", reason: reason, "", hint: "of the library",
        isOutcomeUnknown: isOutcomeUnknown)
      return ProgramFailure(error).hint ?? ""
    }
    #expect(hint("NO_CREDENTIALS").contains("--cert and --key"))
    for reason in ["NO_CREDENTIALS", "TOKEN_EXPIRED", "TOKEN_INVALID"] {
      #expect(hint(reason).contains("--token-file"))
    }
    #expect(hint("TOKEN_EXPIRED", isOutcomeUnknown: true) == "of the library")
  }

  @Test func `a wait is reported with its reason`() {
    #expect(
      WaitText.format(.leader, upTo: .seconds(8)) == "no leader answers; waiting up to 8.0 s more")
    #expect(
      WaitText.format(.accessToken(file: "/run/token"), upTo: .seconds(8))
        == "the access token has expired; waiting up to 8.0 s for a new one in /run/token")
    #expect(
      WaitText.format(.accessToken(file: nil), upTo: .seconds(8))
        == "the access token has expired; waiting up to 8.0 s for a new one")
  }

  @Test func `after a failure, the message says which lines are in the log`() {
    var counts = ProduceTally.Counts()
    #expect(AckText.outcome(counts, unit: "line") == "no record was written")
    counts.records = 27
    counts.lastOffset = 205_829
    #expect(
      AckText.outcome(counts, unit: "line") == "lines 1-27 are in the log (last offset 205829)")
    let error = DistlogError(.server, code: "UNAVAILABLE", "", isOutcomeUnknown: true)
    counts.failed = (ProduceBatch(log: ""), error)
    #expect(AckText.outcome(counts, unit: "line").hasSuffix("; later lines may be there, too"))
  }
}

/// Tests which problems `doctor` finds in the servers' answers.
struct WritesCheckTests {
  private func answer(
    _ id: String, _ members: [String] = ["a", "b", "c"], leader: String = "a",
    cluster: String = "X",
    stallReason: String? = nil
  ) -> WritesCheck.Answer {
    WritesCheck.Answer(
      address: "\(id):1", clusterID: cluster, serverID: id, members: members, leaderID: leader,
      stallReason: stallReason)
  }

  private func codes(_ answers: WritesCheck.Answer...) -> [String] {
    WritesCheck.faults(answers).map(\.code)
  }

  @Test func `a cluster that accepts writes has no problem`() {
    #expect(codes(answer("a"), answer("b"), answer("c")) == [])
    // A server that has just started does not know the leader yet.
    #expect(codes(answer("a"), answer("b", leader: "", stallReason: "no leader yet")) == [])
  }

  @Test func `non-members, stopped writes and different clusters are distinguished`() {
    #expect(codes(answer("d", [], leader: "")) == ["NOT_MEMBER"])
    #expect(codes(answer("a"), answer("d", [], leader: "")) == ["NOT_MEMBER"])
    #expect(codes(answer("a", stallReason: "the disk is full")) == ["WRITES_STOPPED"])
    #expect(codes(answer("a", leader: "")) == ["WRITES_STOPPED"])
    #expect(codes(answer("a"), answer("b", cluster: "Y")) == ["DIFFERENT_CLUSTERS"])
  }

  @Test func `a server that was removed while it was down is reported as a non-member`() {
    let removed = answer("c", leader: "", stallReason: "no server leads yet")
    #expect(codes(removed, answer("a", ["a", "b"])) == ["NOT_MEMBER"])
  }
}
