import ClusterProtocol
import CommitLog
import GRPCWire
import Replication
import LogState
import Raft
import SimulatedDisk

/// A client of the Durable Streams protocol. It creates a log with its first records, appends as a named producer, closes
/// the log with its last records, and goes on with another log. It repeats each request until it is acknowledged.
struct StreamWriter {
  var logNumber = 0
  /// The acknowledged requests for the current log.
  var acknowledged: [NamedClients.Append] = []
  var current: NamedClients.Append?

  var log: String { "stream\(logNumber)" }
}

extension Simulation {
  mutating func writeStream(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    // An old log would keep all later segments on disk.
    let writer = named.streamWriter
    if let old = replica.latest.logs.all.first(where: { $0.name.hasPrefix("stream") }),
      old.name != writer.log
    {
      let id = workload.newOperation(.moveStart)
      submit(.changeLog(LogRequest(old.name, .delete)), id: id, to: replica)
    }
    let request =
      if !writer.acknowledged.isEmpty, named.random.oneIn(4) {
        writer.acknowledged[named.random.below(writer.acknowledged.count)]
      } else {
        writer.current ?? newStreamRequest()
      }
    let attempt = NamedClients.Append()
    (attempt.requests, attempt.stream, attempt.began) = (request.requests, request.stream, now)
    send([attempt], node, replica)
  }

  private mutating func newStreamRequest() -> NamedClients.Append {
    let (append, before) = (NamedClients.Append(), named.streamWriter.acknowledged)
    var write = StreamWrite()
    write.contentType = MediaType.bytes
    if before.isEmpty {
      write.creates = LogSettings(retentionBytes: -1, retentionMs: -1)
    } else {
      let last = before.last?.stream?.producer
      let isNewEpoch = last == nil || named.random.oneIn(5)
      write.producer = StreamProducer(
        "p", epoch: (last?.epoch ?? 0) + (isNewEpoch ? 1 : 0),
        sequence: isNewEpoch ? 0 : (last?.sequence ?? 0) + 1)
      if named.random.oneIn(2) { write.order = "\(1_000 + before.count)" }
      write.closes = before.count > 20 || named.random.oneIn(10)
    }
    let values = (0...named.random.below(3)).map { _ in
      workload.lastValue += 1
      workload.isIdempotent.append(false)
      named.appends[workload.lastValue] = append
      return workload.lastValue
    }
    let offset = before.reduce(0) { $0 + $1.requests[0].values.count }
    append.requests = [(named.streamWriter.log, values, UInt64(offset))]
    (append.stream, append.began) = (write, now)
    named.streamWriter.current = append
    return append
  }

  /// Checks that a request is appended once, where it belongs, and is refused only if later ones have made it obsolete.
  mutating func streamAnswered(
    _ append: NamedClients.Append, _ answer: Result<UInt64, LogFailure>, by node: Int
  ) {
    // A late attempt to create a log that was deleted since creates it again.
    guard append.requests[0].log == named.streamWriter.log else { return }
    let isCurrent = append === named.streamWriter.current
    switch answer {
    case .success(let offset): acknowledged(append, at: [offset], by: node)
    case .failure(.log(.stream(let why))) where why.kind == .exists || why.kind == .repeated:
      acknowledged(append, at: [append.requests[0].expected ?? 0], by: node)
    case .failure(.log(let why)) where isCurrent:
      return oracle.fail("n\(node + 1) refuses the next request of a stream: \(why)")
    case .failure: return
    }
    guard isCurrent else { return }
    named.streamWriter.acknowledged.append(append)
    named.streamWriter.current = nil
    if append.stream?.closes == true {
      named.streamWriter = StreamWriter(logNumber: named.streamWriter.logNumber + 1)
    }
  }
}
