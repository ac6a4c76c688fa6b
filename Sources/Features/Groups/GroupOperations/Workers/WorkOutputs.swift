import LogAPI
package import LogOperations
import Replication
import Protobuf

/// The outputs of a worker's results, as far as they are valid and fit in one commit.
package struct WorkOutputs {
  package enum Verdict: Equatable {
    case added
    case noRoom
    case invalid(String)
  }

  /// What a set of outputs takes of a commit.
  private struct Load {
    var records: Int = 0
    var bytes: Int = 0
    /// The places in `appends`, by log.
    var places: [String: Int] = [:]
    /// A commit can write to a topic in one way only.
    var partitioners: [String: KeyPartitioner] = [:]

    /// Returns the limit that the outputs exceed.
    mutating func add(_ outputs: [WorkResult.Output], bytes size: Int, maxRecords: Int) -> String? {
      (records, bytes) = (records + outputs.count, bytes + size)
      guard records <= maxRecords else { return "more than \(maxRecords) outputs" }
      for output in outputs {
        let (log, topic): (String, String) = (
          LogName.canonical(output.log), LogName.topic(of: output.log)
        )
        if places[log] == nil {
          (places[log], bytes) = (places.count, bytes + log.utf8.count + 16)
          partitioners[topic] = partitioners[topic] ?? output.partitioner
        }
        guard partitioners[topic] == output.partitioner else {
          return "different partitioners for one topic"
        }
      }
      guard bytes <= maxBytes else { return "more than \(maxBytes) bytes of outputs" }
      return places.count <= AppendBatch.maxAtomicRequests
        ? nil : "more than \(AppendBatch.maxAtomicRequests) logs"
    }
  }

  /// Leaves room in a commit for the steps. With their errors, all have come in a body of that size.
  private static let maxBytes: Int = 3 << 20

  private let validator: RequestValidator
  private var load: Load = .init()
  /// Each is an encoded `ProduceRequest`.
  package private(set) var appends: [[UInt8]] = []
  /// For each record of each append, the id of its result.
  private var causes: [[String]] = []
  /// The name of the log, by the place in `appends`.
  private var names: [Int: String] = [:]
  /// The places in `appends` that have a record with a key under a plain name.
  private var keyedByPlainName: Set<Int> = []

  package init(_ validator: RequestValidator) { self.validator = validator }

  /// The ids of the results whose outputs have made a commit fail by their ids; empty for another error.
  func causes(of error: OperationError) -> [String] {
    guard error.reason == .conflict else { return [] }
    let metadata: [String: String] = Dictionary(error.report.metadata) { $1 }
    let places: String =
      "\(metadata["append"] ?? "").\(metadata["record"] ?? ""),\(metadata["others"] ?? "")"
    return places.split(separator: ",").compactMap { place in
      let numbers: [Int] = place.split(separator: ".").compactMap { Int($0) }
      guard numbers.count == 2, causes.indices.contains(numbers[0]),
        causes[numbers[0]].indices.contains(numbers[1])
      else { return nil }
      return causes[numbers[0]][numbers[1]]
    }
  }

  /// Adds all outputs of one result, or none.
  package mutating func add(_ outputs: [WorkResult.Output], of result: String = "") -> Verdict {
    guard !outputs.isEmpty else { return .added }
    var writer = WireWriter(capacity: 256)
    var ends: [Int] = []
    var checked = CheckedRecords(validator)
    for output in outputs {
      do { try checked.add(output.record) } catch { return .invalid(error.message) }
      writer.message(9, output.record)
      ends.append(writer.count)
    }
    var (sum, alone): (Load, Load) = (load, Load())
    let maxRecords: Int = validator.limits.batchRecords
    guard sum.add(outputs, bytes: writer.count, maxRecords: maxRecords) == nil else {
      return alone.add(outputs, bytes: writer.count, maxRecords: maxRecords).map(Verdict.invalid)
        ?? .noRoom
    }
    load = sum
    var start: Int = 0
    for (output, end) in zip(outputs, ends) {
      let place: Int = load.places[LogName.canonical(output.log)] ?? appends.count
      if place == appends.count {
        appends.append([])
        causes.append([])
      }
      causes[place].append(result)
      // "orders" and "orders@0" share a request, whose last name counts. It must be the one that a key was sent to.
      let hasKey: Bool = !output.record.key.isEmpty || output.record.hasEmptyKey
      if appends[place].isEmpty
        || hasKey && names[place] != output.log && !keyedByPlainName.contains(place)
      {
        var head = ProduceRequest()
        (head.log, head.partitioner) = (output.log, output.partitioner)
        appends[place] += head.serialized()
        names[place] = output.log
      }
      if hasKey, LogName.isPlain(output.log) { keyedByPlainName.insert(place) }
      writer.withUnsafeBytes { appends[place] += $0[start..<end] }
      start = end
    }
    return .added
  }
}
