import ClientProgram
import DistlogClient
import JSON
import LogAPI

/// The output of `cluster verify`: sums over all logs that were compared.
struct VerifySummary {
  /// The checksums of one log by server, and the offsets that they cover.
  typealias Comparison = (
    parts: [String: [LogChecksum]], offsets: Range<UInt64>, isSame: Bool, evicted: Int
  )

  /// Servers that did not answer.
  var missing: [String] = []
  /// Servers that lack old records, or may.
  var incomplete: [String] = []
  /// Of the default log, or of the only log that was asked for.
  private let first: Comparison
  private var logs = 0
  private var records = 0
  /// Offsets that were skipped, because a server has them only in the bucket.
  private var evicted: Int = 0
  private var differing: [String] = []
  private var digests: [String: UInt32] = [:]

  init(_ log: String, _ comparison: Comparison) {
    first = comparison
    add(log, comparison)
  }

  var isSame: Bool { differing.isEmpty }

  mutating func add(_ log: String, _ comparison: Comparison) {
    logs += 1
    evicted += comparison.evicted
    let counts: [UInt64] = comparison.parts.values.map { parts in
      parts.reduce(0) { $0 + $1.records }
    }
    records += Int(clamping: counts.max() ?? 0)
    if !comparison.isSame { differing.append(log) }
    for (id, parts) in comparison.parts {
      digests[id] = Self.digest(parts, after: digests[id] ?? 0)
    }
  }

  var table: String {
    var table = Table([("ID", .left), (logs > 1 ? "RECORDS" : "OFFSETS", .left), ("CRC32C", .left)])
    let compared = logs > 1 ? DecimalText.grouped(records) : RecordsText.offsets(first.offsets)
    for (id, digest) in digests.sorted(by: { $0.key < $1.key }) {
      table.add([id, compared, Self.text(digest)])
    }
    for id in missing { table.add([id, "-", "did not answer"]) }
    var verdict = isSame ? "the same on \(Self.count(digests.count, "server"))" : "not the same"
    if logs > 1 {
      verdict += "; compared \(Self.count(records, "record")) in \(Self.count(logs, "log"))"
      if !isSame { verdict += "; these differ: \(differing.joined(separator: ", "))" }
    }
    if evicted > 0 {
      verdict += "; skipped \(Self.count(evicted, "evicted offset")), which `bucket verify` checks"
    }
    if !incomplete.isEmpty { verdict += "; incomplete: \(incomplete.joined(separator: ", "))" }
    return table.text + verdict + "\n"
  }

  var json: JSONObject {
    let servers: [JSONObject] = digests.sorted { $0.key < $1.key }.map { id, digest in
      [
        "id": id, "crc32c": Self.text(Self.digest(first.parts[id] ?? [], after: 0)),
        "crc32cOfAllLogs": Self.text(digest),
      ]
    }
    var object = JSONObject()
    object.set("same", isSame)
    object.set("logs", logs)
    object.set("records", records)
    if evicted > 0 { object.set("evictedOffsets", evicted) }
    object.set("startOffset", first.offsets.lowerBound)
    object.set("endOffset", first.offsets.upperBound)
    object.set("servers", servers)
    object.set("missing", missing)
    object.set("incomplete", incomplete)
    object.set("otherLogs", logs - 1)
    object.set("differingLogs", differing)
    return object
  }

  /// Combines checksums into one number to print. The comparison uses the single checksums.
  private static func digest(_ parts: [LogChecksum], after earlier: UInt32) -> UInt32 {
    parts.reduce(earlier) { ($0 << 1 | $0 >> 31) ^ $1.crc32c }
  }

  private static func text(_ digest: UInt32) -> String {
    let digits = String(digest, radix: 16)
    return String(repeating: "0", count: 8 - digits.count) + digits
  }

  private static func count(_ number: Int, _ noun: String) -> String {
    "\(DecimalText.grouped(number)) \(noun)\(number == 1 ? "" : "s")"
  }
}
