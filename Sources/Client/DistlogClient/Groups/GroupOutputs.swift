internal import LogAPI
internal import Protobuf

/// The encoded records that handlers have produced in one turn, each with its log and the slot of its cause.
struct GroupOutputs: Sendable {
  struct Size: Sendable {
    var records = 0
    var logs = 0
    var bytes = 0

    /// A turn ends once it has more outputs than this.
    static let turn = Size(records: 5_000, logs: 50, bytes: 512 << 10)
    /// The same in the Python library.
    static let record = Size(records: 5_000, logs: 50, bytes: 3 << 20)
    /// What a server takes in one commit. So each turn fits in one.
    static let commit = turn + record

    static func + (a: Size, b: Size) -> Size {
      Size(records: a.records + b.records, logs: a.logs + b.logs, bytes: a.bytes + b.bytes)
    }

    func fits(in limit: Size) -> Bool {
      records <= limit.records && logs <= limit.logs && bytes <= limit.bytes
    }
  }

  /// A log, or with a partitioner, a topic.
  struct Target: Hashable {
    let name: String
    let partitioner: Partitioner?
  }

  private struct Output {
    let slot: UInt32
    /// That of its cause in the turn.
    let number: Int32
    /// An index of `logs`.
    let log: Int
    let needsQueue: Bool
    let bytes: Range<Int>
  }

  private let encoded = ProduceBatch(log: "", capacity: 0)
  private var outputs: [Output] = []
  private(set) var logs: [Target] = []
  /// For each of `logs`, the first record that has produced to it.
  private(set) var causes: [RecordName?] = []

  var size: Size {
    Size(records: outputs.count, logs: logs.count, bytes: outputs.last?.bytes.upperBound ?? 0)
  }

  mutating func append(
    _ record: Record, to log: String, partitioner: Partitioner? = nil, slot: UInt32,
    number: Int = 0, cause: @autoclosure () -> RecordName? = nil
  ) {
    let target: Target = Target(name: LogName.meant(by: log), partitioner: partitioner)
    let place = logs.lastIndex(of: target) ?? logs.count
    if place == logs.count {
      logs.append(target)
      causes.append(cause())
    }
    let start = encoded.bytes
    encoded.appendFields(of: record)
    outputs.append(
      Output(
        slot: slot, number: Int32(number), log: place, needsQueue: record.needsQueue,
        bytes: start..<encoded.bytes))
  }

  /// The number of logs appended to since `size` had this value, including those that were used before.
  func logCount(since size: Size) -> Int {
    var isUsed = [Bool](repeating: false, count: logs.count)
    for output in outputs[size.records...] { isUsed[output.log] = true }
    return isUsed.count { $0 }
  }

  /// Moves what was appended since `size` had this value to a buffer of its own.
  mutating func split(at size: Size) -> GroupOutputs {
    var rest: GroupOutputs = GroupOutputs()
    for output in outputs[size.records...] {
      let record: Record? = encoded.withUnsafeBytes { bytes in
        var reader: WireReader = WireReader(UnsafeRawBufferPointer(rebasing: bytes[output.bytes]))
        _ = try? reader.next()
        return try? RecordView(reader.content()).copy()
      }
      guard var record else {
        preconditionFailure("an output that this library has encoded is malformed")
      }
      record.needsQueue = output.needsQueue
      rest.append(
        record, to: logs[output.log].name, partitioner: logs[output.log].partitioner,
        slot: output.slot, number: Int(output.number), cause: causes[output.log])
    }
    truncate(to: size)
    return rest
  }

  /// Drops what was appended since `size` had this value.
  mutating func truncate(to size: Size) {
    outputs.removeLast(outputs.count - size.records)
    logs.removeLast(logs.count - size.logs)
    causes.removeLast(causes.count - size.logs)
  }

  /// Drops the outputs of the records at which their slots have stopped, and of later ones.
  mutating func remove(from stops: [UInt32: GroupTurn.Stop]) {
    if !stops.isEmpty { outputs.removeAll { Int($0.number) >= stops[$0.slot]?.number ?? .max } }
  }

  mutating func remove(slots: Set<UInt32>) {
    if !slots.isEmpty { outputs.removeAll { slots.contains($0.slot) } }
  }

  /// Writes the records for one log as fields of a ProduceRequest.
  fileprivate func write(log: Target, to writer: inout WireWriter) {
    guard let place = logs.firstIndex(of: log) else { return }
    encoded.withUnsafeBytes { bytes in
      for output in outputs where output.log == place {
        writer.raw(UnsafeRawBufferPointer(rebasing: bytes[output.bytes]))
      }
    }
  }

  fileprivate func needsQueue(_ log: Target) -> Bool {
    outputs.contains { $0.needsQueue && logs[$0.log] == log }
  }

  fileprivate var usedLogs: [Target] {
    logs.indices.filter { place in outputs.contains { $0.log == place } }.map { logs[$0] }
  }
}

extension CommitGroupRequest {
  /// The request with these outputs as its appends, one for each log.
  func serialized(appending outputs: [GroupOutputs]) -> [UInt8] {
    var writer = WireWriter(capacity: outputs.reduce(4096) { $0 + $1.size.bytes })
    write(to: &writer)
    for log in Set(outputs.flatMap(\.usedLogs)).sorted(by: { $0.name < $1.name }) {
      writer.nested(4) { request in
        let needsQueue: Bool = outputs.contains { $0.needsQueue(log) }
        request.string(
          8, LogName.inRequest(log.name, isKeyed: log.partitioner != nil, needsQueue: needsQueue))
        if let partitioner = log.partitioner {
          request.varint(16, UInt64(partitioner.message.rawValue))
        }
        for part in outputs { part.write(log: log, to: &request) }
      }
    }
    return writer.bytes()
  }
}
