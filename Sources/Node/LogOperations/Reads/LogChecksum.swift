package import CommitLog
import ReplicaAccess
package import LogAPI

/// A CRC-32C over a log's remaining records. It grows in steps, so that other calls can read in between.
package struct LogChecksum: Sendable {
  /// Approximate number of bytes that one request covers (`maxBytes`) and that are read at a time (`stepBytes`).
  private static let maxBytes = 64 << 20
  private static let stepBytes = 1 << 20

  package private(set) var response = ChecksumResponse()
  private let core: LogServiceCore
  private let request: ChecksumRequest
  private let log: LogHandle
  private var cursor: LogCursor
  private var end: UInt64
  private var bytes = 0

  /// The caller checks the access rules.
  package init(_ request: ChecksumRequest, _ core: LogServiceCore) throws(OperationError) {
    let log = try core.partition(named: request.log)
    let (start, available) = (request.fromOffset, log.offsets)
    let end = request.toOffset == 0 ? available.upperBound : request.toOffset
    guard start >= available.lowerBound else {
      throw .offsetTruncated(offset: start, start: available.lowerBound)
    }
    guard start <= end, end <= available.upperBound else {
      throw .offsetOutOfRange(offset: max(start, end), available: available)
    }
    (self.core, self.request, self.log, self.end) = (core, request, log, end)
    cursor = LogCursor(nextOffset: start)
    response.fromOffset = start
    response.removedRecords = log.removed.count
  }

  package var isDone: Bool { cursor.nextOffset >= end || bytes >= Self.maxBytes }

  /// The checksum after one more step. Waits for the disk.
  package func advanced(reach: Reach) throws(OperationError) -> LogChecksum {
    var sum = self
    let reader = LogReader(core.runner.log.engine, reach: reach, verifiesAlways: true)
    do throws(CommitLogError) {
      if request.skipEvicted, bytes == 0, case let local = try firstLocalOffset(),
        local > cursor.nextOffset
      {
        (sum.end, sum.response.evictedEnd) = (cursor.nextOffset, local)
      }
      while !sum.isDone, sum.bytes < bytes + Self.stepBytes {
        // Runs with gaps depend on how a server stores them, but all servers must end at the same record.
        let room: Int =
          log.removed.isEmpty ? Self.stepBytes : min(Self.stepBytes, Self.maxBytes - sum.bytes)
        let outcome = try reader.read(
          &sum.cursor, of: log.parts, limit: end, maxRecords: .max, maxBytes: room
        ) { run throws(CommitLogError) in
          sum.response.crc32c = CRC32C.checksum(run.bytes, continuing: sum.response.crc32c)
          sum.response.records += UInt64(run.count)
          sum.bytes += run.bytes.count
        }
        // If no more records can be read, the checksum ends at the current position.
        if outcome != .run { sum.end = sum.cursor.nextOffset }
      }
    } catch {
      throw core.failure(of: error)
    }
    sum.response.toOffset = min(end, log.removed.firstKept(from: sum.cursor.nextOffset))
    guard sum.isDone, sum.isOutdated else { return sum }
    return try LogChecksum(request, core)
  }

  /// The offset after the range's evicted records. Does not ask the bucket.
  private func firstLocalOffset() throws(CommitLogError) -> UInt64 {
    let evicted: UInt64 = core.runner.log.engine.evictedThrough
    guard evicted > 0 else { return cursor.nextOffset }
    let reader: LogReader<LinuxDisk> = LogReader(log: core.runner.log, reach: .disk)
    var (low, high, probe): (UInt64, UInt64, UInt64) = (cursor.nextOffset, end, cursor.nextOffset)
    while low < high {
      let kept: UInt64 = log.removed.firstKept(from: probe)
      var entry: UInt64 = 0
      do throws(CommitLogError) {
        entry = kept < end ? try reader.place(before: kept + 1, of: log.parts)?.entry ?? .max : .max
      } catch {
        guard error.isRemote else { throw error }
      }
      if entry > evicted { high = probe } else { low = probe + 1 }
      probe = low + (high - low) / 2
    }
    return min(end, low == cursor.nextOffset ? low : log.removed.firstKept(from: low))
  }

  /// Whether records of the range may have been removed meanwhile. The sum may then lack some of them.
  private var isOutdated: Bool {
    guard let newest = core.log(id: log.id), newest.mayHaveGaps else { return false }
    let range: Range<UInt64> = response.fromOffset..<response.toOffset
    return newest.offsets.lowerBound > range.lowerBound
      || newest.removed.count(in: range) != log.removed.count(in: range)
  }
}
