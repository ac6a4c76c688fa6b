internal import LogAPI
internal import Protobuf

/// What a change would remove from a log.
package struct LogPreview: Sendable {
  package let log: LogDescription
  /// The offset before which records are deleted; 0 without a change.
  package let start: UInt64
  /// Number of offsets before it that have no record.
  package let gaps: UInt64
  /// Number of later records that compaction removes.
  package let compacted: UInt64
  /// Whether it may remove more.
  package let isPartial: Bool
}

extension DistlogClient {
  /// Describes a log before a change. Asks the leader: another server may lag, or have other limits in its configuration.
  ///
  /// - Parameter offset: without options, the offset of a truncation.
  package func preview(
    _ name: String, _ options: LogOptions? = nil, before offset: UInt64 = 0
  ) async throws(DistlogError) -> LogPreview {
    var request = DescribeLogRequest(name: name)
    (request.preview, request.previewBeforeOffset) = (options?.config, offset)
    let info: LogInfo = try await callLeader(
      path: LogMethod.describeLog.path, request.serialized(), isRepeatable: false,
      mayRepeat: { true })
    return LogPreview(
      log: LogDescription(info), start: info.previewStartOffset, gaps: info.removedBeforePreview,
      compacted: info.previewRemovedRecords, isPartial: info.previewIsPartial)
  }

  /// The number of these offsets, without those that compaction or an abort has removed, if the caller may describe the log.
  package func recordCount(_ offsets: Range<UInt64>, in log: String) async -> UInt64 {
    let all: UInt64 = offsets.upperBound - offsets.lowerBound
    guard let end = try? await preview(log, before: offsets.upperBound), end.gaps > 0,
      let start = try? await preview(log, before: offsets.lowerBound)
    else { return all }
    return all - min(all, end.gaps - min(end.gaps, start.gaps))
  }
}
