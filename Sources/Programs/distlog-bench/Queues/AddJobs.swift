internal import ArgumentParser
internal import Jobs
internal import LogAPI
internal import NIOCore
internal import Protobuf

/// Writes jobs of 128 bytes, with a fixed number of requests in flight.
struct AddJobs: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "add", abstract: "Write jobs to a queue, or to any log.")

  @OptionGroup var measured: MeasuredQueue
  @Option(help: "Jobs in a request.") var batch: Int = 1000
  @Option(help: "Requests in flight.") var inFlight: Int = 4
  @Option(help: "Connections that these share.") var connections: Int = 1
  @Option(help: "When the first jobs are due, in seconds since 1970.") var due: Double?
  @Option(help: "Seconds after --due over which the jobs are spread at random.")
  var spread: Double = 0
  @Option(help: "Give each job an id with this prefix.") var ids: String?

  func validate() throws {
    guard min(batch, inFlight, connections) > 0, (0...1e9).contains(spread),
      (0...1e10).contains(due ?? 0)
    else {
      throw ValidationError(
        "--batch, --in-flight and --connections must be at least 1, --spread 0 to 1e9, and --due 0 to 1e10."
      )
    }
  }

  func run() async throws {
    try await measured.run(connections: connections) { channels, done in
      var (values, sent, stored) = (JobValues(), 0, 0)
      let began = monotonicNow()
      for place in 0..<inFlight {
        let call = RepeatedCall(
          channels[place % connections], LogMethod.produce.path, failing: done)
        var numbers = 0..<0
        func next() {
          numbers = sent..<min(sent + batch, measured.jobs)
          sent = numbers.upperBound
          guard !numbers.isEmpty else { return }
          write(numbers, with: &values, to: &call.request)
          call.send()
        }
        call.onResponse = { _ in
          stored += numbers.count
          guard stored == measured.jobs else { return next() }
          done.succeed(["seconds": Double(monotonicNow() - began) / 1e9])
        }
        next()
      }
    }
  }

  /// Field numbers: ProduceRequest.log 8, .records 9; Record.value 1, .headers 10; Header.name 1, .value 2.
  private func write(
    _ numbers: Range<Int>, with values: inout JobValues, to request: inout WireWriter
  ) {
    func header(_ name: String, _ value: String, to record: inout WireWriter) {
      record.nested(10) {
        $0.string(1, name)
        $0.string(2, value)
      }
    }
    let now = Double(wallClockNow()) / 1e9
    request.string(8, measured.queue)
    for number in numbers {
      request.nested(9) { record in
        record.bytes(1, values.nextValue())
        if let ids { header(JobHeaders.idName, ids + String(number), to: &record) }
        guard let due else { return }
        let delay = max(0, due - now + Double.random(in: 0...spread, using: &values))
        header(JobHeaders.delayName, String(Int(delay * 1000)) + "ms", to: &record)
      }
    }
  }
}

/// Makes JSON strings of 128 bytes that compress to about half. The generator is xorshift64.
struct JobValues: RandomNumberGenerator {
  private var state: UInt64 = .random(in: 1 ... .max)
  private var value: [UInt8] = Array(repeating: 0, count: 128)

  mutating func next() -> UInt64 {
    state ^= state << 13
    state ^= state >> 7
    state ^= state << 17
    return state
  }

  mutating func nextValue() -> [UInt8] {
    for position in stride(from: 0, to: value.count, by: 8) {
      let letters = (next() & 0x0F0F_0F0F_0F0F_0F0F) + 0x6161_6161_6161_6161
      value.withUnsafeMutableBytes {
        $0.storeBytes(of: letters, toByteOffset: position, as: UInt64.self)
      }
    }
    value[0] = UInt8(ascii: "\"")
    value[value.count - 1] = UInt8(ascii: "\"")
    return value
  }
}
