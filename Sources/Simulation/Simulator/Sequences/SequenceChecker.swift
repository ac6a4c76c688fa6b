import ClusterProtocol
import CommitLog
import Replication
import LogState

/// Compares what Kafka's producers send and are told with the committed entries (rule 51).
struct SequenceChecker {
  private(set) var breach: String?
  /// The last checked entry.
  private(set) var index: UInt64 = 0
  private(set) var storedBatches = 0
  private var clients: [UInt64: SequenceClient] = [:]
  private var sent: [ProducerStamp: SequenceClient.Batch] = [:]
  /// By the id of the log, then by offset.
  private var values: [UInt64: [[UInt8]]] = [:]

  mutating func fail(_ what: String) { breach = breach ?? "Kafka producers: \(what)" }

  mutating func add(_ client: SequenceClient, id: UInt64) {
    if clients.updateValue(client, forKey: id) != nil { fail("two have got the id \(id)") }
  }

  mutating func noteSent(_ batch: SequenceClient.Batch) {
    sent[batch.stamp] = batch
    batch.possibleWrites += 1
  }

  /// Follows the next committed entry.
  mutating func follow(_ entry: LogChanges, _ parts: [PartHeader], at now: UInt64) {
    index += 1
    for deleted in entry.changes where deleted.deletes {
      for client in clients.values where client.lastStored?.log == deleted.log { client.forget() }
    }
    let changes: [ProducerBatches] = entry.sequences
    for change in changes {
      guard let client = clients[change.producer] else {
        return fail("entry \(index) has an unknown id")
      }
      guard change.batches.isEmpty else {
        store(change, of: client)
        continue
      }
      let idle = now - (client.lastStored?.batch.created ?? 0)
      if idle < SequenceClients.limits.window, !client.isMisled {
        fail("forgotten early: producer \(change.producer) after \(idle / 1_000_000) ms")
      }
      client.forget()
    }
    for log in changes.filter({ !$0.batches.isEmpty }).map(\.log) + parts.map(\.log) {
      guard let count = values[log]?.count else { continue }
      if parts.last(where: { $0.log == log })?.endOffset != UInt64(count) {
        fail("the stamps of entry \(index) do not match its records")
      }
    }
  }

  private mutating func store(_ change: ProducerBatches, of client: SequenceClient) {
    let stamp = ProducerStamp(id: change.producer, epoch: change.epoch, sequence: change.batches[0])
    let offset = UInt64(values[change.log]?.count ?? 0)
    guard let batch = sent[stamp], change.batches == [stamp.sequence, batch.count, offset] else {
      return fail("entry \(index) has a batch that nobody has sent: \(change)")
    }
    values[change.log, default: []] += batch.records.map(\.value)
    storedBatches += 1
    if client.lastStored == nil, client.lives > 0 { client.resumes(with: batch, in: stamp.epoch) }
    if !client.isMisled { checkOrder(batch, of: client) }
    batch.stores.append((offset, index, client.lives))
    client.lastStored = (batch, change.log)
    if batch.possibleWrites < batch.stores.count {
      fail("not definite: batch \(batch.number) is stored")
    }
  }

  private mutating func checkOrder(_ batch: SequenceClient.Batch, of client: SequenceClient) {
    if batch.stores.last?.life == client.lives { fail("not once: batch \(batch.number)") }
    if batch.number < client.lastStored?.batch.number ?? 0 {
      fail("out of order: batch \(batch.number)")
    }
    for earlier in client.open
    where earlier.number < batch.number && !earlier.isAcknowledged
      && earlier.stores.last?.life != client.lives
    {
      fail("overtaken: batch \(earlier.number) by \(batch.number)")
    }
  }

  /// Checks a server's answer, whether or not the client still waits for it.
  mutating func check(_ attempt: SequenceAttempt) {
    let batch = attempt.batch
    guard !attempt.client.isMisled, let answer = attempt.answer else { return }
    switch answer {
    case .success(let offset):
      if !batch.stores.contains(where: { $0.offset == offset }) {
        fail("lost: batch \(batch.number) is not at \(offset)")
      }
    case .failure(.producer(.tooOld)):
      if batch.stores.isEmpty { fail("lost: batch \(batch.number) is taken for a repeat") }
    case .failure(let failure):
      guard failure.isNotWritten else { return }
      batch.possibleWrites -= 1
      guard let stored = batch.stores.last else { return }
      if batch.possibleWrites < batch.stores.count {
        fail("not definite: batch \(batch.number) gets \(failure)")
      }
      if stored.index <= attempt.appliedBefore, stored.life == attempt.client.lives,
        attempt.stamp.epoch == attempt.client.lastStored?.batch.stamp.epoch
      {
        fail("repeat refused: batch \(batch.number) gets \(failure)")
      }
    }
  }

  /// Checks a sequence error that reaches its client.
  mutating func checkSequenceError(_ attempt: SequenceAttempt) {
    guard !attempt.mayOvertake, !attempt.client.isMisled,
      !attempt.client.epochsWithGap.contains(attempt.stamp.epoch)
    else { return }
    fail("false sequence error: batch \(attempt.batch.number) with \(attempt.stamp)")
  }

  /// Checks records that a server has read from its disk.
  mutating func check(_ records: [Record], of log: UInt64) {
    for record in records where values[log]?.dropFirst(Int(record.offset)).first != record.value {
      fail("offset \(record.offset) of log \(log) has the wrong value")
    }
  }
}
