internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Describes a log before a change. Asks the leader: another server may lag, or have other limits in its configuration.
  ///
  /// - Returns: the log, and the offset before which `options` delete records; nil without options, or before version 1.1.
  package func preview(
    _ name: String, _ options: LogOptions? = nil
  ) async throws(DistlogError) -> (log: LogDescription, start: UInt64?) {
    var request = DescribeLogRequest(name: name)
    request.preview = options?.config
    let info: LogInfo = try await callLeader(
      path: LogMethod.describeLog.path, request.serialized(), isRepeatable: false,
      mayRepeat: { true })
    return (LogDescription(info), info.previewed ? info.previewStartOffset : nil)
  }
}
