import ReplicaRunner
import LogAPI
import Metrics

extension BucketRunner {
  func writeMetrics(to text: inout MetricsText) async {
    let counts: MeteredStore.Counts = store.counts
    for (name, help, values) in [
      (
        "distlog_bucket_requests_total", "Requests to the bucket, without retries.", counts.requests
      ),
      (
        "distlog_bucket_failures_total", "Requests that the store has denied or not answered.",
        counts.failures
      ),
    ] {
      text.begin(name, .counter, help)
      for operation in MeteredStore.Operation.allCases {
        text.add(name, [("operation", operation.rawValue)], values[operation] ?? 0)
      }
    }
    text.write("distlog_bucket_sent_bytes_total", .counter, "Bytes uploaded.", counts.sentBytes)
    text.write(
      "distlog_bucket_received_bytes_total", .counter, "Bytes downloaded.", counts.receivedBytes)
    let info: BucketInfo = await self.info()
    let own: BucketServer = info.servers.first ?? BucketServer()
    text.write(
      "distlog_bucket_evicted_index", .gauge, "Last entry that this server reads from the bucket.",
      own.evictedIndex)
    text.write(
      "distlog_bucket_evicted_bytes", .gauge, "Size of the objects with those entries.",
      own.evictedBytes)
    text.write(
      "distlog_bucket_restore_point_timestamp_seconds", .gauge,
      "Time of the newest restore point, in seconds since 1970; 0 if there is none.",
      info.restorePointUnixNano / 1_000_000_000)
    guard !info.state.isEmpty else { return }
    text.write(
      "distlog_bucket_bytes", .gauge,
      "Size of the current history in the bucket; reported by the leader only.", info.bytes)
    text.write(
      "distlog_bucket_backlog_bytes", .gauge,
      "Size of the entries that are not uploaded yet; reported by the leader only.",
      info.backlogBytes)
  }
}
