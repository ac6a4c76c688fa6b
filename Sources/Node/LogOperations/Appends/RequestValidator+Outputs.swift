import Coordinators
import LogAPI
import Protobuf
import Replication

extension RequestValidator {
  /// Adds one output of a worker as one request of `outputs`, or nothing if it is invalid.
  /// - Parameter log: as in `ProduceRequest`, so it may have a suffix.
  /// - Returns: the log on which the worker needs the action `produce`.
  func add(
    _ record: Record, log: String, partitioner: KeyPartitioner, to outputs: GroupOutputs
  ) throws(OperationError) -> String {
    var request = ProduceRequest()
    (request.log, request.partitioner, request.record) = (log, partitioner, record)
    let reader = ProduceRequestReader(.init(records: 1, headers: limits.headers))
    defer { withExtendedLifetime(reader) {} }
    return try request.serialized().withUnsafeBytes { bytes in
      Result { () throws(OperationError) -> String in
        var parsed = ParsedRequest(bytes, reader)
        if let error = parsed.error { throw .undecodable("ProduceRequest", error) }
        let name: String = try LogName.produced(to: parsed.view.log, with: partitioner)
        let refusal: OperationError? = add(
          &parsed, log: LogName.stored(name), to: outputs.batch, for: GroupOutputs.caller())
        if let refusal { throw refusal }
        return name
      }
    }.get()
  }
}
