internal import ArgumentParser
internal import DistlogClient
internal import Synchronization

/// Members of a consumer group on the public API of the client library, each with its own connections.
struct GroupLoad: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "group",
    abstract:
      "Handle a log's records in a group, and print the seconds from the first join to the last leave."
  )

  @Option(help: "Addresses of the servers, with commas.") var servers: String
  @Option(help: "CA file (PEM).") var ca: String
  @Option(help: "Certificate file (PEM).") var cert: String
  @Option(help: "Key file (PEM).") var key: String
  @Option(help: "Name of a new group.") var group: String
  @Option(help: "The log to read.") var log: String
  @Option(help: "A log that gets a copy of each record, in the commit that passes it.") var copyTo:
    String?
  @Option(help: "Number of members.") var members = 8
  @Option(help: "Number of records that the log has or will get, from offset 0.") var records:
    UInt64

  private final class Handled: Sendable {
    let count = Atomic<UInt64>(0)
    let offsetSum = Atomic<UInt64>(0)
  }

  func validate() throws {
    guard members > 0, (1...UInt64(UInt32.max)).contains(records) else {
      throw ValidationError("--members must be at least 1, and --records 1 to \(UInt32.max).")
    }
  }

  func run() async throws {
    let addresses = servers.split(separator: ",").map(String.init)
    let all = try (0..<members).map { _ in
      try DistlogClient(servers: addresses, ca: ca, certificate: cert, key: key).group(
        group, logs: [log])
    }
    let handled = Handled()
    let began = ContinuousClock.now
    try await withThrowingDiscardingTaskGroup { [copyTo, records] tasks in
      for member in all {
        tasks.addTask {
          try await member.run { work in
            if let copyTo {
              work.produce(Record(value: work.record.value, key: work.record.key), to: copyTo)
            }
            handled.offsetSum.wrappingAdd(work.record.offset, ordering: .relaxed)
            guard handled.count.add(1, ordering: .relaxed).newValue == records else { return }
            for member in all { member.stop() }
          }
        }
      }
    }
    guard handled.count.load(ordering: .relaxed) == records,
      handled.offsetSum.load(ordering: .relaxed) == records * (records - 1) / 2
    else { throw ValidationError("The members did not handle each of \(records) records once.") }
    print((ContinuousClock.now - began) / .seconds(1))
  }
}
