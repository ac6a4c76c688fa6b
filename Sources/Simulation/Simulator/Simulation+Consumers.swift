import ClusterProtocol
import Mutants
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// A simulated consumer. It reads from one server until that server does not answer, then from another.
struct Consumer {
  var node: Int
  /// The next offset to read; nil before the first read.
  var next: UInt64?
}

/// The result of a consumer's lookup by time.
struct TimeLookUp {
  var time: UInt64
  /// The offset at which the consumer starts to read.
  var offset: UInt64
  /// The log start when the lookup was made.
  var start: UInt64
}

extension Simulation {
  static let consumers = 2
  private static let maxRecordsRead = 200

  mutating func consume(_ number: Int) {
    queue.add(
      .consumer(number), at: now + 40_000_000 + workload.random.below(120_000_000 as UInt64))
    let node = workload.consumers[number].node
    guard let replica = nodes[node].replica, nodes[node].pausedUntil <= now,
      !workload.random.oneIn(40)
    else {
      workload.consumers[number].node = workload.random.below(nodes.count)
      return
    }
    // Sometimes the consumer stops, and a new one starts at another offset. Look-ups by time must be frequent, to meet the
    // short moments in which a server has records that will be replaced.
    if workload.random.oneIn(number % 2 == 1 ? 5 : 80) { workload.consumers[number].next = nil }
    do throws(CommitLogError) {
      if workload.consumers[number].next == nil {
        workload.consumers[number].next = try firstOffset(number, node, replica)
      }
      guard let next = workload.consumers[number].next, next < replica.committedEnd else { return }
      let records = try LogReader(replica.engine, reach: .bucket).read(
        from: next, maxRecords: Simulation.maxRecordsRead, maxBytes: 64 << 10)
      for record in records where record.offset < replica.committedEnd {
        checkConsumed(record, node, number)
      }
    } catch {
      failedToRead(number, node, error)
    }
  }

  /// The offset at which a consumer starts. The first consumer picks an offset, the second one looks up a time.
  private mutating func firstOffset(
    _ number: Int, _ node: Int, _ replica: Replica<SimulatedDisk>
  ) throws(CommitLogError) -> UInt64 {
    let start = replica.engine.offsets.lowerBound
    let end = replica.committedEnd
    guard number % 2 == 1 else {
      return start + workload.random.below(max(1, end - min(start, end)))
    }
    clock.set(now)
    // Most of these times are up to 950 ms ago, and some up to 50 ms ahead.
    let time = WallClock(clock).now + 50_000_000 - workload.random.below(1_000_000_000 as UInt64)
    // Searches only committed records. Others may still be replaced by records with different timestamps.
    let limit = Mutant.startsAtUncommitted.isOn ? UInt64.max : end
    let offset = try replica.engine.offset(at: time, below: limit, reach: .bucket)?.offset ?? end
    // Fetched packs lack records that are deleted, even if this node does not know that yet.
    let deleted = replica.engine.lastPacked > 0 ? max(start, oracle.start.offset) : start
    workload.timeLookUps.append(TimeLookUp(time: time, offset: offset, start: deleted))
    note(
      "a consumer starts at offset \(offset) of n\(node + 1), which has \(start..<max(start, end)); committed start \(oracle.start.offset)"
    )
    return offset
  }

  private mutating func checkConsumed(_ record: Record, _ node: Int, _ number: Int) {
    guard record.offset == workload.consumers[number].next else {
      return oracle.fail(
        "a consumer got offset \(record.offset) from n\(node + 1), expected "
          + "\(workload.consumers[number].next ?? 0)")
    }
    let value = record.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
    workload.consumers[number].next = record.offset + 1
    verdict.consumed += 1
    if let other = workload.knownValue(at: record.offset), other != value {
      oracle.fail(
        "n\(node + 1) serves \(value) at offset \(record.offset), but other clients got \(other)")
    }
    workload.acknowledge(value, at: record.offset)
  }

  private mutating func failedToRead(_ number: Int, _ node: Int, _ error: CommitLogError) {
    switch error {
    // Retention removed these records. The consumer continues at the log start, as the option `on_truncated` allows.
    case .offsetTruncated(_, let start): workload.consumers[number].next = start
    case .incomplete: break
    case .remote where isStoreFailure(error): break
    case .corrupt where mayRot(node): foundDamage(node, error)
    default: oracle.fail("a consumer cannot read from n\(node + 1): \(error)")
    }
  }

  /// Checks that consumers that start at a time miss no record of that time or later.
  mutating func checkTimeLookUps() {
    for lookUp in workload.timeLookUps {
      guard let first = oracle.firstOffset(at: lookUp.time),
        lookUp.offset > max(first, lookUp.start)
      else { continue }
      oracle.fail(
        "a consumer looked up a time and got offset \(lookUp.offset) instead of \(first)")
    }
  }
}
