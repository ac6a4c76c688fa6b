package import CommitLog

/// A record, and the dead-letter log to which the caller may append it. Knows the headers that a letter gets.
package struct DeadLetter: Sendable {
  /// A record that has been copied into a letter, with the time of that letter.
  package typealias Origin = (log: String, offset: UInt64, time: UInt64)

  private static let names: [String] = ["group", "log", "offset", "attempts", "error", "timestamp"]
    .map { "distlog-" + $0 }
  /// A record's own headers of these names, which it has if it is a letter itself, are kept with this suffix.
  private static let suffix: String = "-earlier"
  private static let earlierNames: [String] = names.map { $0 + suffix }
  /// Says where a record was before those, as "log:offset:time" of an `Origin`. It has one for each such log.
  private static let passedName: String = "distlog-passed"
  /// The most that these headers, with an error of 1,024 bytes, and storage add to a record.
  private static let addedBytes: Int = 2_048

  package private(set) var record: Record
  package let log: String
  /// The most bytes that the letter takes in an entry.
  package let bytes: Int
  private var isAnonymous: Bool = false

  package init(_ record: Record, to log: String) {
    let renamed: Int = record.headers.count { Self.names.contains($0.name) }
    var bytes: Int = Self.addedBytes + renamed * (Self.suffix.utf8.count + 1)
    record.withFields { bytes += $0.value.count + $0.key.count + $0.headers.count }
    (self.record, self.log, self.bytes) = (record, log, bytes)
  }

  /// Leaves out the key, and the error, which may quote it. The key of an erasure's tombstone must not outlast the sweep.
  mutating func dropKey() {
    record.key = []
    isAnonymous = true
  }

  /// What is appended to the dead-letter log.
  func stored(group: String, of origin: StepRecord, attempts: UInt32, error: String) -> Record {
    let values: [String] = [
      group, origin.log, "\(origin.offset)", "\(attempts)",
      isAnonymous ? "the tombstone of an erasure has failed" : error, "\(record.timestamp)",
    ]
    var letter: Record = record
    // Otherwise a record would grow without end between two groups that read each other's letters.
    letter.headers.removeAll { Self.earlierNames.contains($0.name) }
    if case let known = Self.origins(of: record).dropFirst(), let dropped = known.first,
      !known.dropFirst().contains(where: { $0.log == dropped.log })
    {
      let value: [UInt8] = Array("\(dropped.log):\(dropped.offset):\(dropped.time)".utf8)
      letter.headers.insert(Record.Header(name: Self.passedName, value: value), at: 0)
    }
    for place in letter.headers.indices where Self.names.contains(letter.headers[place].name) {
      letter.headers[place].name += Self.suffix
    }
    letter.headers += zip(Self.names, values).map { Record.Header(name: $0, value: Array($1.utf8)) }
    (letter.timestamp, letter.crc32c) = (0, 0)
    return letter
  }

  /// The record that a letter is a copy of, and then the earlier ones if that is a letter too. Empty for other records.
  package static func origins(of letter: Record) -> [Origin] {
    guard let last = original(of: letter) else { return [] }
    var all: [Origin] = [(last.log, last.record.offset, letter.timestamp)]
    guard let earlier = original(of: last.record) else { return all }
    all.append((earlier.log, earlier.record.offset, last.record.timestamp))
    for header in letter.headers where header.name == passedName {
      let parts: [Substring] = String(decoding: header.value, as: UTF8.self).split(separator: ":")
      guard parts.count == 3, let offset = UInt64(parts[1]), let time = UInt64(parts[2]) else {
        continue
      }
      all.append((String(parts[0]), offset, time))
    }
    return all
  }

  /// Undoes `stored`. Nil if the record lacks the headers.
  package static func original(of letter: Record) -> (log: String, record: Record)? {
    let added: ArraySlice<Record.Header> = letter.headers.suffix(names.count)
    let values: [String] = added.map { String(decoding: $0.value, as: UTF8.self) }
    guard added.map(\.name) == names, let offset = UInt64(values[2]), let time = UInt64(values[5])
    else { return nil }
    var record: Record = letter
    (record.offset, record.timestamp) = (offset, time)
    record.headers.removeLast(names.count)
    for place in record.headers.indices where earlierNames.contains(record.headers[place].name) {
      record.headers[place].name.removeLast(suffix.count)
    }
    return (values[1], record)
  }
}
