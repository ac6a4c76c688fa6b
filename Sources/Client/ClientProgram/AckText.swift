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
    case .offsets:
      for offset in acknowledgement.offsets { output.append("\(offset)\n") }
    case .json:
      var object = JSONObject()
      object.set("offset", acknowledgement.offsets.lowerBound)
      object.set("lastOffset", acknowledgement.offsets.upperBound)
      object.set("timestamp", timeAndUnixNano: acknowledgement.timestamp)
      object.set("term", acknowledgement.term)
      object.set(
        "durability",
        acknowledgement.isQuorumSynced
          ? "DURABILITY_QUORUM_SYNCED" : "DURABILITY_UNSPECIFIED")
      output.append(object.text)
      output.append(0x0A)
    }
  }
}

extension AckText {
  /// Says which records are in the log after a failure, such as `lines 1-27 are in the log (last offset 205829)`.
  static func outcome(_ counts: ProduceTally.Counts, unit: String) -> String {
    let isUnknown = counts.failed?.error.isOutcomeUnknown == true
    guard let last = counts.lastOffset else {
      return isUnknown ? "the records may or may not be in the log" : "no record was written"
    }
    let written =
      counts.records == 1
      ? "\(unit) 1 is in the log (offset \(last))"
      : "\(unit)s 1-\(counts.records) are in the log (last offset \(last))"
    return written + (isUnknown ? "; later \(unit)s may be there, too" : "")
  }
}
