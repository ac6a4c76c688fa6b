/// Records in the encoding in which their producer has sent them. The log stores the bytes without reading them.
package struct SentBatch {
  /// What readers need to know without decoding the batch.
  package struct Format: Sendable, Equatable {
    /// The most that the decoded records take, and no less than the decompressed batch.
    package var decodedBytes: UInt32
    /// The compression, as the producer's protocol numbers it.
    package var codec: UInt8
    /// Whether the time of the append replaces the timestamps in the batch.
    package var hasAppendTime: Bool
    /// Whether a record belongs to a sampled trace.
    package var isTraced: Bool = false

    package init(decodedBytes: UInt32, codec: UInt8, hasAppendTime: Bool) {
      (self.decodedBytes, self.codec, self.hasAppendTime) = (decodedBytes, codec, hasAppendTime)
    }
  }

  /// What a batch adds to its log on average, besides its own bytes.
  package static let overheadBytes: Int = PartHeader.size + PartLink.size + PartHeader.batchBytes

  package var bytes: UnsafeRawBufferPointer
  package let format: Format
  package let count: Int
  /// In nanoseconds since 1970.
  package let maxTimestamp: UInt64

  package init(_ bytes: UnsafeRawBufferPointer, _ format: Format, count: Int, maxTimestamp: UInt64)
  {
    (self.bytes, self.format, self.count, self.maxTimestamp) = (bytes, format, count, maxTimestamp)
  }
}

/// Reads the bytes of a `SentBatch`. The server provides it, so that this library links no codec.
package protocol BatchDecoder: Sendable {
  /// Passes the records to `body` in order. Must not decompress more than `maxBytes`.
  func decode(_ batch: UnsafeRawBufferPointer, maxBytes: Int, _ body: (RecordFields) -> Void) throws
}

extension PartHeader {
  struct Undecodable: Error {
    let what: String
  }

  /// The records of this part's batch, byte for byte as the log would have stored them.
  func decode(_ content: UnsafeRawBufferPointer, with decoder: (any BatchDecoder)?)
    throws(Undecodable) -> RecordBuffer
  {
    guard let decoder, let batch else { throw undecodable("this program has no decoder for it") }
    let region: ReadRegion = ReadRegion(
      capacity: Int(batch.decodedBytes) + RecordFormat.maxOverhead)
    let memory: UnsafeMutableRawBufferPointer = region.memory
    var (used, offset, fits): (Int, UInt64, Bool) = (0, baseOffset, true)
    do {
      try decoder.decode(content, maxBytes: Int(batch.decodedBytes)) { record in
        let size: Int = record.value.count + record.key.count + record.headers.count
        guard fits, used + size <= batch.decodedBytes, let start = memory.baseAddress else {
          return fits = false
        }
        let time: UInt64 = batch.hasAppendTime ? logTime : record.timestamp
        used =
          RecordFormat.write(record, offset: offset, term: term, timestamp: time, to: start + used)
          - start
        offset += 1
      }
    } catch {
      throw undecodable("\(error)")
    }
    guard fits else { throw undecodable("it has more than \(batch.decodedBytes) bytes") }
    guard offset == endOffset else {
      throw undecodable("it has \(offset - baseOffset) records instead of \(recordCount)")
    }
    return RecordBuffer(UnsafeRawBufferPointer(rebasing: memory[..<used]), in: region)
  }

  /// Passes this part's records to `body`, without a cache.
  func withRecords<Value>(
    of content: UnsafeRawBufferPointer, _ decoder: (any BatchDecoder)?, _ body: (RecordRun) -> Value
  ) throws(Undecodable) -> Value {
    let decoded: RecordBuffer? = batch == nil ? nil : try decode(content, with: decoder)
    defer { withExtendedLifetime(decoded) {} }
    return body(RecordRun(decoded?.bytes ?? content, offsets, count: Int(storedCount)))
  }

  private func undecodable(_ why: String) -> Undecodable {
    Undecodable(
      what: "the batch at offset \(baseOffset) of the log with id \(log) cannot be decoded: \(why)")
  }
}
