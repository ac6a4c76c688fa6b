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

  private struct Output {
    let slot: UInt32
    /// An index of `logs`.
    let log: Int
    let bytes: Range<Int>
  }

  private let encoded = ProduceBatch(log: "", capacity: 0)
  private var outputs: [Output] = []
  private(set) var logs: [String] = []

  var size: Size {
    Size(records: outputs.count, logs: logs.count, bytes: outputs.last?.bytes.upperBound ?? 0)
  }

  mutating func append(_ record: Record, to log: String, slot: UInt32) {
    let name = LogName.meant(by: log)
    let place = logs.lastIndex(of: name) ?? logs.count
    if place == logs.count { logs.append(name) }
    let start = encoded.bytes
    encoded.append(record)
    outputs.append(Output(slot: slot, log: place, bytes: start..<encoded.bytes))
  }

  /// The number of logs appended to since `size` had this value, including those that were used before.
  func logCount(since size: Size) -> Int {
    var isUsed = [Bool](repeating: false, count: logs.count)
    for output in outputs[size.records...] { isUsed[output.log] = true }
    return isUsed.count { $0 }
  }

  /// Drops what was appended since `size` had this value.
  mutating func truncate(to size: Size) {
    outputs.removeLast(outputs.count - size.records)
    logs.removeLast(logs.count - size.logs)
  }

  mutating func remove(slots: Set<UInt32>) {
    if !slots.isEmpty { outputs.removeAll { slots.contains($0.slot) } }
  }

  /// Writes the records for one log as fields of a ProduceRequest.
  fileprivate func write(log: String, to writer: inout WireWriter) {
    guard let place = logs.firstIndex(of: log) else { return }
    encoded.withUnsafeBytes { bytes in
      for output in outputs where output.log == place {
        writer.raw(UnsafeRawBufferPointer(rebasing: bytes[output.bytes]))
      }
    }
  }

  fileprivate var usedLogs: [String] {
    logs.indices.filter { place in outputs.contains { $0.log == place } }.map { logs[$0] }
  }
}

extension CommitGroupRequest {
  /// The request with these outputs as its appends, one for each log.
  func serialized(appending outputs: [GroupOutputs]) -> [UInt8] {
    var writer = WireWriter(capacity: outputs.reduce(4096) { $0 + $1.size.bytes })
    write(to: &writer)
    for log in Set(outputs.flatMap(\.usedLogs)).sorted() {
      writer.nested(4) { request in
        request.string(8, log)
        for part in outputs { part.write(log: log, to: &request) }
      }
    }
    return writer.bytes()
  }
}
