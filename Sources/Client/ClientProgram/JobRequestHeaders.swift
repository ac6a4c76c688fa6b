internal import DistlogClient

/// The headers in which the route of `--post` finds what a job has beside its value.
enum JobRequestHeaders {
  static func of(_ job: QueueWork) -> [(String, String)] {
    var headers: [(String, String)] = [
      ("User-Agent", "distlog-client"), ("Distlog-Log", job.log),
      ("Distlog-Offset", "\(job.record.offset)"), ("Distlog-Attempt", "\(job.attempt)"),
    ]
    if let id = job.record.jobID { headers.append(("Distlog-Job-Id", value(Array(id.utf8)))) }
    if !job.record.key.isEmpty { headers.append(("Distlog-Key", value(job.record.key))) }
    if job.record.isTombstone { headers.append(("Distlog-Tombstone", "1")) }
    return headers + job.record.headers.map { ("Distlog-Header-" + name($0.name), value($0.value)) }
  }

  /// A name is a token (RFC 9110 section 5.6.2).
  private static func name(_ text: String) -> String {
    percentEncoded(Array(text.utf8)) { $1 == 0x20 || "\"(),/:;<=>?@[\\]{}".utf8.contains($1) }
  }

  /// Parsers drop spaces at either end of a value (RFC 9110 section 5.5).
  private static func value(_ bytes: [UInt8]) -> String {
    percentEncoded(bytes) { $1 == 0x20 && ($0 == 0 || $0 == bytes.count - 1) }
  }

  /// Encodes the percent sign, all that is not printable ASCII, and the bytes that `isSpecial` chooses.
  private static func percentEncoded(_ bytes: [UInt8], isSpecial: (_ position: Int, UInt8) -> Bool)
    -> String
  {
    bytes.enumerated().map { (position, byte) -> String in
      byte < 0x20 || byte > 0x7E || byte == UInt8(ascii: "%") || isSpecial(position, byte)
        ? (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        : String(Unicode.Scalar(byte))
    }.joined()
  }
}
