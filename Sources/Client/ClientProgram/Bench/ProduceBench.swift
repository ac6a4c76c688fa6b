package import DistlogClient
import LogAPI
import Metrics
internal import Synchronization

/// Writes numbered records with several idempotent producers, measures their acknowledgements, and reads the records back.
///
/// In a closed loop, a request is sent as soon as an earlier one is acknowledged. In an open loop, requests are due at a
/// constant rate, and their latency counts from that time, so that a stall is charged to every request that it delays.
package final class ProduceBench: Sendable {
  package struct Load: Sendable {
    package var log = ""
    package var value = BenchValue(size: 256)
    /// Records per request.
    package var batch = 100
    /// Maximum number of unacknowledged requests of a client.
    package var inFlight = 8
    /// Records per second of all clients together; nil for a closed loop.
    package var rate: Double?
    package var warmUp = Duration.zero
    /// The limits count from the end of the warm-up. Without any, the load runs until `stop`.
    package var records: UInt64?
    package var duration: Duration?

    package init() {}
  }

  private struct Request {
    let records: UInt64
    /// The time from which its latency counts.
    let since: ContinuousClock.Instant
    /// Whether it was sent after the warm-up.
    let isMeasured: Bool
  }

  /// If the last request was sent later than this after it was due, the cluster has not kept up.
  private static let maxLag = Duration.milliseconds(100)

  private struct State {
    var result = BenchResult()
    var line = LiveLine()
    var acknowledged: [RecordSum]
    var firstOffset = UInt64.max
    /// Records that were sent after the warm-up.
    var sent: UInt64 = 0
    var isStopped = false
    /// The CPU time of the process at the end of the warm-up; nil before.
    var cpuBefore: Duration?
    var lastAcknowledgement: ContinuousClock.Instant
    /// When the last request was acknowledged or has failed.
    var lastOutcome: ContinuousClock.Instant
    var longestGap = Duration.zero
    /// How much later than it was due the last request could be sent.
    var lag = Duration.zero
  }

  private let load: Load
  private let clients: [DistlogClient]
  private let streams: [ProduceStream]
  private let start: ContinuousClock.Instant
  private let state: Mutex<State>

  /// Connects the clients. The time of the run counts from then.
  package init(_ load: Load, clients: [DistlogClient]) async throws(DistlogError) {
    self.load = load
    self.clients = clients
    var streams: [ProduceStream] = []
    for client in clients {
      streams.append(try await client.produceStream(maxInFlight: load.inFlight))
    }
    self.streams = streams
    start = .now
    state = Mutex(
      State(
        acknowledged: clients.map { _ in RecordSum() }, lastAcknowledgement: start,
        lastOutcome: start))
  }

  private var measuredFrom: ContinuousClock.Instant { start + load.warmUp }

  /// Sends no further requests. Any thread.
  package func stop() { state.withLock { $0.isStopped = true } }

  package var progress: String {
    let text = state.withLock { $0.line.text(records: $0.result.records) }
    return .now < measuredFrom ? "warming up" : text
  }

  /// The longest time without an acknowledgement since the last call.
  func takeLongestGap() -> Duration {
    state.withLock { state in
      defer { state.longestGap = .zero }
      return max(state.longestGap, .now - state.lastAcknowledgement)
    }
  }

  func hasAcknowledgement(after time: ContinuousClock.Instant) -> Bool {
    state.withLock { $0.lastAcknowledgement > time }
  }

  var isStopped: Bool { state.withLock { $0.isStopped } }

  /// Runs the load until it reaches a limit, is stopped, or a client fails.
  package func run() async -> BenchResult {
    await withDiscardingTaskGroup { group in
      for client in streams.indices { group.addTask { await self.run(client: client) } }
    }
    return state.withLock { state in
      var result = state.result
      result.elapsed = max(.zero, state.lastOutcome - measuredFrom)
      if let rate = load.rate {
        // The last request stands for the time until the next one would have been due.
        result.elapsed = max(result.elapsed, .seconds(Double(result.records) / rate))
        if state.lag > Self.maxLag { result.backlog = UInt64(state.lag.inSeconds * rate) }
      }
      result.cpu = state.cpuBefore.map { BenchResult.processTime - $0 } ?? .zero
      result.retries = streams.reduce(0) { $0 + $1.retries }
      result.latencyMeaning =
        "from the time at which a request was \(load.rate == nil ? "sent" : "due") to its acknowledgement"
      return result
    }
  }

  private func run(client: Int) async {
    let stream = streams[client]
    var value = load.value
    value.set(client: client)
    var number: UInt64 = 0
    do throws(DistlogError) {
      // The clients take turns, so that requests are evenly spaced.
      for turn in stride(from: client, to: .max, by: streams.count) {
        let due = load.rate.map { start + .seconds(Double(turn) * Double(load.batch) / $0) }
        if let due, await !wait(until: due) { break }
        try await stream.waitForCapacity()
        guard let request = nextRequest(due: due) else { break }
        let count = Int(request.records)
        let batch = ProduceBatch(log: load.log, capacity: count * (value.bytes.count + 8) + 64)
        for next in number..<number + UInt64(count) {
          value.set(number: next)
          value.bytes.withUnsafeBytes {
            batch.append(value: $0, key: .init(start: nil, count: 0), timestamp: 0, headers: [])
          }
        }
        stream.enqueue(batch) { [number] result in
          self.ended(request, at: try? result.get().offsets, from: number, of: client)
        }
        number += UInt64(count)
      }
      try await stream.finish()
    } catch {
      state.withLock { state in
        state.result.errors.append(error)
        state.isStopped = true
      }
    }
  }

  /// Returns false if the run ends before.
  private func wait(until due: ContinuousClock.Instant) async -> Bool {
    if let duration = load.duration, due >= measuredFrom + duration { return false }
    while .now < due {
      guard state.withLock({ !$0.isStopped && $0.sent != load.records }) else { return false }
      try? await Task.sleep(until: min(due, .now + .milliseconds(100)), tolerance: .zero)
    }
    return true
  }

  /// Decides on the next request; nil if the run is over.
  /// - Parameter due: when it should have been sent; nil in a closed loop.
  private func nextRequest(due: ContinuousClock.Instant?) -> Request? {
    state.withLock { state in
      let now = ContinuousClock.now
      let left = (load.records ?? .max) - state.sent
      guard !state.isStopped, left > 0 else { return nil }
      state.lag = now - (due ?? now)
      // In an open loop, requests that were due in time are still sent, unless the client is behind.
      if let duration = load.duration, now >= measuredFrom + duration,
        due == nil || state.lag > Self.maxLag
      {
        return nil
      }
      guard now >= measuredFrom else {
        return Request(records: UInt64(load.batch), since: due ?? now, isMeasured: false)
      }
      if state.cpuBefore == nil { state.cpuBefore = BenchResult.processTime }
      let records = min(UInt64(load.batch), left)
      state.sent += records
      return Request(records: records, since: due ?? now, isMeasured: true)
    }
  }

  /// - Parameters:
  ///   - offsets: nil if the request has failed.
  ///   - number: the number of the request's first record.
  private func ended(
    _ request: Request, at offsets: ClosedRange<UInt64>?, from number: UInt64, of client: Int
  ) {
    state.withLock { state in
      let now = ContinuousClock.now
      if request.isMeasured {
        let latency = UInt64(clamping: (now - request.since).inNanoseconds)
        state.result.latency.record(latency, times: request.records)
        state.line.latency.record(latency, times: request.records)
      }
      state.lastOutcome = now
      guard let offsets else { return state.result.unacknowledged += request.records }
      for (number, offset) in zip(number..., offsets) {
        state.acknowledged[client].add(offset: offset, number: number)
      }
      state.firstOffset = min(state.firstOffset, offsets.lowerBound)
      state.longestGap = max(state.longestGap, now - state.lastAcknowledgement)
      state.lastAcknowledgement = now
      guard request.isMeasured else { return state.result.warmUpRecords += request.records }
      state.result.records += request.records
      state.result.bytes += request.records * UInt64(load.value.bytes.count)
    }
  }

  /// Reads the log from the first acknowledged record on, and compares it with the acknowledgements.
  package func verify() async throws(DistlogError) -> Verification {
    let (acknowledged, first) = state.withLock { ($0.acknowledged, $0.firstOffset) }
    var verifier = LogVerifier(run: load.value.run, acknowledged: acknowledged)
    guard first != .max else { return verifier.result }
    var options = ConsumeOptions(log: load.log)
    options.start = .offset(first)
    options.stop = .end
    options.lost = .skip
    options.isLinearizable = true
    for try await batch in clients[0].consume(options).batches {
      verifier.skip(batch.lostRecords)
      try batch.forEach { record in
        verifier.add(record.value, at: record.offset)
        return true
      }
    }
    return verifier.result
  }
}
