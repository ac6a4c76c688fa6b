import LogAPI
package import LogOperations
package import Replication
import Protobuf

/// Validates the produce requests that a worker's result appends together, and copies their records.
package struct ParsedAppends {
  /// The logs to which they append.
  package private(set) var logs: [String] = []
  private let outputs: GroupOutputs
  private let validator: RequestValidator
  private let caller: any AppendCaller = GroupOutputs.caller()
  private let reader: ProduceRequestReader
  private var records: Int = 0
  private var distinct = DistinctLogs()

  package init(into outputs: GroupOutputs, _ validator: RequestValidator) {
    (self.outputs, self.validator) = (outputs, validator)
    let limits: ServiceLimits = validator.limits
    reader = ProduceRequestReader(.init(records: limits.batchRecords, headers: limits.headers))
  }

  /// - Parameter bytes: an encoded `ProduceRequest`.
  package mutating func add(_ bytes: UnsafeRawBufferPointer) throws(OperationError) {
    defer { withExtendedLifetime(reader) {} }
    let (place, limits): (Int, ServiceLimits) = (logs.count, validator.limits)
    var request = ParsedRequest(bytes, reader)
    if let error = request.error { throw .undecodable("ProduceRequest", error) }
    var field: String { "appends[\(place)].log" }
    let name = try LogName.produced(
      to: request.view.log, with: request.view.partitioner, field: field)
    // A queue may get outputs under both of its names.
    let suffix: String = LogName.needsQueue(request.view.log) ? LogName.queueSuffix : ""
    try distinct.add(name + suffix, request.view.partitioner, field: field)
    guard request.view.producerID == 0, !request.view.inlineFailures else {
      throw .invalid(
        "appends[\(place)]", "producer_id and inline_failures cannot be set in a commit")
    }
    records += max(1, request.view.recordCount)
    guard records <= limits.batchRecords else {
      throw .invalid("appends", "more than \(limits.batchRecords) records in all")
    }
    if let refusal = validator.add(
      &request, log: LogName.stored(name), to: outputs.batch, for: caller)
    {
      throw refusal
    }
    logs.append(name)
  }
}
