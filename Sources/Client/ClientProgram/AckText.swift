internal import DistlogClient
internal import JSON

/// Formats the acknowledgements that `produce --ack-output` prints.
enum AckText {
  static func write(
    _ acknowledgement: Acknowledgement, _ form: ProduceSettings.AckOutput,
    to output: inout OutputBuffer
  ) {
    switch form {
    case .none: break
    case .offsets where !acknowledgement.places.isEmpty:
      for place in acknowledgement.places {
        output.append(place == .unknown ? "-\t-\n" : "\(place.partition)\t\(place.offset)\n")
      }
    case .offsets:
      for offset in acknowledgement.recordOffsets { output.append("\(offset)\n") }
    case .json:
      var object = JSONObject()
      if acknowledgement.places.isEmpty {
        object.set("offset", acknowledgement.offsets.lowerBound)
        object.set("lastOffset", acknowledgement.offsets.upperBound)
      } else {
        object.set("records", acknowledgement.places.map(json))
      }
      if acknowledgement.idsExist { object.set("duplicate", true) }
      object.set("timestamp", time: acknowledgement.timestamp)
      object.set("term", acknowledgement.term)
      object.set(
        "durability",
        acknowledgement.isQuorumSynced
          ? "DURABILITY_QUORUM_SYNCED" : "DURABILITY_UNSPECIFIED")
      output.append(object.text)
      output.append(0x0A)
    }
  }

  private static func json(_ place: PartitionOffset) -> JSONObject {
    place == .unknown ? [:] : ["partition": place.partition, "offset": place.offset]
  }
}

extension AckText {
  /// Says which records are in the log after a failure, such as `lines 1-27 are in the log (last offset 205829)`.
  static func outcome(_ counts: ProduceTally.Counts, unit: String) -> String {
    let isUnknown = counts.failed?.error.isOutcomeUnknown == true
    guard counts.records > 0 else {
      return isUnknown ? "the records may or may not be in the log" : "no record was written"
    }
    let last: String =
      counts.lastOffset.map { " (\(counts.records == 1 ? "" : "last ")offset \($0))" } ?? ""
    let written =
      counts.records == 1
      ? "\(unit) 1 is in the log\(last)"
      : "\(unit)s 1-\(counts.records) are in the log\(last)"
    return written + (isUnknown ? "; later \(unit)s may be there, too" : "")
  }
}
