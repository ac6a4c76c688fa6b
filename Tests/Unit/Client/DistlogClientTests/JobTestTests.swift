import DistlogClient
import Testing

@Suite struct JobTestTests {
  private struct Problem: Error {}

  @Test func `a handler is tested without a server, and shows its outputs`() async {
    let job = Record("17").asJob(id: "welcome-17")
    let test = await JobTest(job, queue: "emails", attempt: 3) { job in
      job.produce(Record("\(job.log) \(job.attempt) \(job.record.jobID ?? "")"), to: "audit")
      job.produce(Record("next").asJob(id: "reminder-17"), to: "emails")
      job.produce(Record("keyed", key: "a"), to: "topic", partitioner: .crc32)
    }
    #expect(test.outcome == .handled)
    #expect(test.outputs.map(\.log) == ["audit", "emails", "topic"])
    #expect(test.outputs.first?.record == Record("emails 3 welcome-17"))
    #expect(test.outputs.map(\.record.jobID) == [nil, "reminder-17", nil])
  }

  @Test func `a tested job that is not handled has no outputs`() async {
    let cases: [(any Error, JobTest.Outcome)] = [
      (Problem(), .failed("Problem()")), (NeverRetry(Problem()), .rejected("Problem()")),
      (RetryAfter(.seconds(30)), .retryAfter(.seconds(30))),
    ]
    for (error, outcome) in cases {
      let test = await JobTest(Record("x")) { job in
        job.produce(Record("lost"), to: "audit")
        throw error
      }
      #expect(test.outcome == outcome)
      #expect(test.outputs.isEmpty)
    }
  }
}
