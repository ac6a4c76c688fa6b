package import Protobuf

/// What has happened to a job: the value of a record in the log of a queue's notes.
package struct JobNote: ProtobufMessage, Equatable {
  /// The job's offset.
  package var offset: UInt64 = 0
  /// Raw value of `Fate`.
  package var state: UInt32 = 0
  /// The failed ones.
  package var attempts: UInt32 = 0
  /// The cluster time at which a waiting job is due, or the window of a finished one ends.
  package var until: UInt64 = 0
  package var error: String = ""
  /// The job's share of the bytes of its log.
  package var bytes: UInt32 = 0
  /// The hash of its id; zeros if it has none.
  package var idLow: UInt64 = 0
  package var idHigh: UInt64 = 0
  /// Whether a worker has died with it, so that it shares no batch.
  package var runsAlone: Bool = false
  /// Of a finished job: the jobs before this offset were written while it was unfinished.
  package var logEnd: UInt64 = 0
  /// Of a finished job: whether later jobs may use its id within the window.
  package var freesID: Bool = false
  /// Whether its process has died while it ran.
  package var isSuspect: Bool = false

  package init() {}

  package enum Fate: UInt32, Sendable {
    case waiting, dead, handled, cancelled, discarded
  }

  package var fate: Fate {
    get { Fate(rawValue: state) ?? .waiting }
    set { state = newValue.rawValue }
  }

  /// Whether the job has left its queue.
  package var isLast: Bool { fate != .waiting && fate != .dead }

  package static let descriptorName: String = "raft.v1.JobNote"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "offset", .uint64),
    FieldDescription(2, "state", .uint32),
    FieldDescription(3, "attempts", .uint32),
    FieldDescription(4, "until", .fixed64),
    FieldDescription(5, "error", .string),
    FieldDescription(6, "bytes", .uint32),
    FieldDescription(7, "id_low", .fixed64),
    FieldDescription(8, "id_high", .fixed64),
    FieldDescription(9, "runs_alone", .bool),
    FieldDescription(10, "log_end", .uint64),
    FieldDescription(11, "frees_id", .bool),
    FieldDescription(12, "is_suspect", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): offset = try reader.varint()
      case .varint(2): state = try reader.uint32()
      case .varint(3): attempts = try reader.uint32()
      case .fixed64(4): until = try reader.fixed64()
      case .length(5): error = try reader.string(field: 5)
      case .varint(6): bytes = try reader.uint32()
      case .fixed64(7): idLow = try reader.fixed64()
      case .fixed64(8): idHigh = try reader.fixed64()
      case .varint(9): runsAlone = try reader.bool()
      case .varint(10): logEnd = try reader.varint()
      case .varint(11): freesID = try reader.bool()
      case .varint(12): isSuspect = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, offset)
    writer.varint(2, state)
    writer.varint(3, attempts)
    writer.fixed64(4, until)
    writer.string(5, error)
    writer.varint(6, bytes)
    writer.fixed64(7, idLow)
    writer.fixed64(8, idHigh)
    writer.bool(9, runsAlone)
    writer.varint(10, logEnd)
    writer.bool(11, freesID)
    writer.bool(12, isSuspect)
  }
}
