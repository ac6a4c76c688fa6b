import DistlogClient
import Glibc
import Synchronization
import Testing

/// Holds handlers that ignore their cancellation.
private final class Gate: Sendable {
  private let isOpen = Atomic(false)

  func open() { isOpen.store(true, ordering: .relaxed) }
  func blockThread() { while !isOpen.load(ordering: .relaxed) { usleep(20_000) } }

  func wait() async {
    await Task {
      while !isOpen.load(ordering: .relaxed) { try? await Task.sleep(for: .milliseconds(20)) }
    }.value
  }
}

extension RealServerTests {
  @Test func `a hanging handler fails its record, and ends its member only past the bound`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 5)
    (options.group.deadLetterLog, options.group.maxAttempts) = ("dead", 4)
    (options.group.processingLimit, options.group.slots) = (.milliseconds(300), 1)
    let (gate, returned) = (Gate(), Occurrence())
    defer { gate.open() }
    let member = try client.group("copy", logs: ["in"], options)
    options.follows = true
    let stuck = try client.group("stuck", logs: ["in"], options)
    try await bounded { [client] in
      try await member.run { work in
        work.produce(work.record, to: "out")
        guard work.record.offset == 2 else { return }
        if work.attempt == 1 { await gate.wait() } else { gate.blockThread() }
        work.produce(work.record, to: "out")
        returned.happened()
      }
      #expect(try await Self.values(client, in: "dead") == [2])
      let error = await #expect(throws: DistlogError.self) {
        try await stuck.run(maxAbandoned: 1) { if $0.record.offset == 3 { await gate.wait() } }
      }
      #expect(error?.reason == "HANDLER_STUCK" && error?.metadata["record_offset"] == "3")
      gate.open()
      await returned.wait(times: 4)
    }
    #expect(member.deadLetters == 1)
    #expect(try await client.describeGroup("stuck").memberCount == 0)
    #expect(try await Self.values(client, in: "out") == [0, 1, 3, 4])
    withExtendedLifetime(server) {}
  }

  @Test func `a stopping member keeps only the slot of its slow record, and that record's outputs`()
    async throws
  {
    let server = try await RealServer()
    let (client, options) = try await Self.prepare(server, records: 10)
    let member = try client.group("copy", logs: ["in"], options)
    try await bounded {
      try await member.run { work in
        work.produce(work.record, to: "out")
        guard work.record.offset == 3 else { return }
        member.stop()
        while try await client.describeGroup("copy").members.map(\.slotCount) != [1] {
          try await Task.sleep(for: .milliseconds(50))
        }
        #expect(try await Self.values(client, in: "out") == [0, 1, 2])
        work.produce(Record("33"), to: "out")
      }
    }
    #expect(try await Self.values(client, in: "out") == [0, 1, 2, 3, 33])
    withExtendedLifetime(server) {}
  }

  @Test
  func
    `batches store each output once, and only bad records become dead letters, which a redrive brings back`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 200)
    (options.group.deadLetterLog, options.group.maxAttempts) = ("dead", 1)
    try await bounded { [client, options] in
      let (calls, delays) = (Occurrence(), Occurrence())
      try await client.group("copy", logs: ["in"], options).runBatches(
        maxRecords: 64, concurrency: 2
      ) { batch in
        calls.happened()
        #expect(batch.count <= 64)
        for work in batch.reversed() {
          if work.record.offset == 51 { work.reject(Rejected()) }
          if work.record.offset == 72, delays.happened() < 4 { work.retry(after: .zero) }
        }
        for work in batch { work.produce(work.record, to: "out") }
        if batch.contains(where: { $0.record.offset == 133 }) { throw Rejected() }
      }
      #expect(calls.times < 50 && delays.times >= 4)
      let outputs = try await Self.values(client, in: "out")
      for key in 0..<10 {
        #expect(
          outputs.filter { $0 % 10 == key }
            == (0..<200).filter { $0 % 10 == key && $0 != 51 && $0 != 133 })
      }
      #expect(try await client.redriveGroup("copy", offsets: []) == 0)
      #expect(try await client.redriveGroup("copy") == 2)
      for try await work in try client.group("copy", logs: [], options) {
        work.produce(work.record, to: "out")
      }
    }
    #expect(try await Self.values(client, in: "out").sorted() == Array(0..<200))
    withExtendedLifetime(server) {}
  }

  @Test func `the error of a missing output log names the record`() async throws {
    let server = try await RealServer()
    let (client, options) = try await Self.prepare(server, records: 10)
    let error = await #expect(throws: DistlogError.self) {
      try await bounded {
        try await client.group("copy", logs: ["in"], options).run {
          $0.produce($0.record, to: $0.record.offset == 7 ? "missing" : "out")
        }
      }
    }
    #expect(error?.reason == "LOG_NOT_FOUND")
    #expect(error?.message.hasSuffix("(group \"copy\", offset 7 of \"in\")") == true)
    withExtendedLifetime(server) {}
  }
}
