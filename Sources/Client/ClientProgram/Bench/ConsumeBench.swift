package import DistlogClient
internal import Glibc
import LogAPI
import Metrics
internal import Synchronization

/// Reads the same records with several clients, measures the reads, and checks each record.
package final class ConsumeBench: Sendable {
  private let options: ConsumeOptions
  private let clients: [DistlogClient]
  /// Maximum number of records for each client.
  private let records: UInt64
  private let start = ContinuousClock.now
  private let result = Mutex(BenchResult())
  private let line = Mutex(LiveLine())

  package init(_ options: ConsumeOptions, clients: [DistlogClient], records: UInt64?) {
    self.options = options
    self.clients = clients
    self.records = records ?? .max
  }

  private var follows: Bool { options.stop == .never }

  package var progress: String {
    let records = result.withLock { $0.records }
    return line.withLock { $0.text(records: records) }
  }

  /// Reads until each client has reached its limit or the end of the read, or until the task is cancelled.
  package func run() async -> BenchResult {
    let cpuBefore = BenchResult.processTime
    result.withLock { $0.verification = Verification() }
    let log: LogDescription? = try? await clients.first?.describeLog(options.log)
    let allowsGaps: Bool =
      log.map { $0.compacts || $0.removedRecords > 0 || $0.openTransaction != nil } ?? false
    await withDiscardingTaskGroup { group in
      for client in clients { group.addTask { await self.run(client, allowsGaps: allowsGaps) } }
    }
    var result = result.withLock { $0 }
    result.elapsed = .now - start
    result.cpu = BenchResult.processTime - cpuBefore
    result.latencyMeaning =
      follows
      ? "from the timestamp of a record to its receipt"
      : "of the wait for the next batch, which may have arrived before"
    return result
  }

  private func run(_ client: DistlogClient, allowsGaps: Bool) async {
    let session = client.session(options)
    session.onReconnect = { [self] _, _ in result.withLock { $0.retries += 1 } }
    var verifier = ReadVerifier()
    verifier.allowsGaps = allowsGaps
    var asked = ContinuousClock.now
    do throws(DistlogError) {
      try await session.begin()
      asked = .now
      while verifier.result.checked < records, !Task.isCancelled,
        let batch = try await session.next()
      {
        try take(batch, waited: .now - asked, &verifier)
        asked = .now
      }
    } catch {
      // The wait that the error or the end of the run has cut short may be the longest.
      if !follows { record([UInt64(clamping: (.now - asked).inNanoseconds)]) }
      if !Task.isCancelled { result.withLock { $0.errors.append(error) } }
    }
    result.withLock { [found = verifier.result] in $0.verification?.add(found) }
  }

  private func take(
    _ batch: RecordBatch, waited: Duration, _ verifier: inout ReadVerifier
  ) throws(DistlogError) {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    let now = UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    let before = verifier.result.checked
    var bytes: UInt64 = 0
    var ages: [UInt64] = []
    verifier.skip(batch.lostRecords)
    try batch.forEach { record in
      verifier.add(record.value, at: record.offset)
      bytes += UInt64(record.value.count)
      if follows { ages.append(now - min(now, record.timestamp)) }
      return verifier.result.checked < records
    }
    let count = verifier.result.checked - before
    result.withLock { [bytes] result in
      result.records += count
      result.bytes += bytes
    }
    record(follows || count == 0 ? ages : [UInt64(clamping: waited.inNanoseconds)])
  }

  private func record(_ latencies: [UInt64]) {
    result.withLock { for latency in latencies { $0.latency.record(latency) } }
    line.withLock { for latency in latencies { $0.latency.record(latency) } }
  }
}
