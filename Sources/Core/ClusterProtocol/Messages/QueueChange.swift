package import Protobuf

/// A change of a queue, or in a checkpoint, its state.
package struct QueueChange: ProtobufMessage, Equatable {
  /// The id of the queue's log.
  package var queue: UInt64 = 0
  /// Each earlier job without id and delay has been leased or removed.
  package var plainFrom: UInt64 = 0
  /// Encoded deletion vectors.
  package var removedJobs: [UInt8] = []
  package var removedNotes: [UInt8] = []
  package var workers: [QueueWorker] = []
  /// These three are added to the queue's counts.
  package var handled: UInt64 = 0
  package var failures: UInt64 = 0
  package var duplicates: UInt64 = 0
  package var schedules: [QueueSchedule] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.QueueChange"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "queue", .uint64),
    FieldDescription(2, "plain_from", .uint64),
    FieldDescription(3, "removed_jobs", .bytes),
    FieldDescription(4, "removed_notes", .bytes),
    FieldDescription(5, "workers", .message, of: "raft.v1.QueueWorker", repeated: true),
    FieldDescription(6, "handled", .uint64),
    FieldDescription(7, "failures", .uint64),
    FieldDescription(8, "duplicates", .uint64),
    FieldDescription(9, "schedules", .message, of: "raft.v1.QueueSchedule", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): queue = try reader.varint()
      case .varint(2): plainFrom = try reader.varint()
      case .length(3): removedJobs = try reader.byteArray()
      case .length(4): removedNotes = try reader.byteArray()
      case .length(5): try reader.message(appendingTo: &workers)
      case .varint(6): handled = try reader.varint()
      case .varint(7): failures = try reader.varint()
      case .varint(8): duplicates = try reader.varint()
      case .length(9): try reader.message(appendingTo: &schedules)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, queue)
    writer.varint(2, plainFrom)
    writer.bytes(3, removedJobs)
    writer.bytes(4, removedNotes)
    writer.messages(5, workers)
    writer.varint(6, handled)
    writer.varint(7, failures)
    writer.varint(8, duplicates)
    writer.messages(9, schedules)
  }
}

/// A worker of a queue, with the jobs that it holds.
package struct QueueWorker: ProtobufMessage, Equatable {
  /// The hash of its subject, name and instance.
  package var id: UInt64 = 0
  /// The number of its newest receipt, which no other receipt in any history has. In a change, 0 removes the worker.
  package var receipt: UInt64 = 0
  /// The receipt in the request that has got the newest one.
  package var previousReceipt: UInt64 = 0
  package var leaseMs: UInt32 = 0
  package var name: String = ""
  /// Seven numbers for each job; Protos/raft.proto defines them.
  package var jobs: [UInt64] = []
  /// Whether its one job has a note with `isSuspect`.
  package var holdsSuspect: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.QueueWorker"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "id", .fixed64),
    FieldDescription(2, "turn", .uint64),
    FieldDescription(3, "previous_turn", .uint64),
    FieldDescription(4, "lease_ms", .uint32),
    FieldDescription(5, "name", .string),
    FieldDescription(6, "jobs", .uint64, repeated: true),
    FieldDescription(7, "holds_suspect", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .fixed64(1): id = try reader.fixed64()
      case .varint(2): receipt = try reader.varint()
      case .varint(3): previousReceipt = try reader.varint()
      case .varint(4): leaseMs = try reader.uint32()
      case .length(5): name = try reader.string(field: 5)
      case .varint(6), .length(6): try reader.varints(tag, appendingTo: &jobs)
      case .varint(7): holdsSuspect = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.fixed64(1, id)
    writer.varint(2, receipt)
    writer.varint(3, previousReceipt)
    writer.varint(4, leaseMs)
    writer.string(5, name)
    writer.packed(6, jobs) { $0.rawVarint($1) }
    writer.bool(7, holdsSuspect)
  }
}
