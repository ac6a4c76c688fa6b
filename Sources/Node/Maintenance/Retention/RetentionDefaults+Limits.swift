package import ClusterProtocol
package import CommitLog

extension RetentionDefaults {
  /// The limits of a log with these settings: its own, or else those that it inherits.
  package func limits(of settings: LogSettings) -> Retention {
    let hasInherited: Bool = (bytes > 0 || age > 0) && settings.inheritsRetention
    var limits: Retention = hasInherited ? Retention(bytes: bytes, age: age) : Retention()
    if settings.retentionBytes != 0 { limits.bytes = UInt64(max(0, settings.retentionBytes)) }
    if settings.retentionMs != 0 {
      // Earlier versions accepted values that overflow 64 bits when converted to nanoseconds.
      let (age, isTooLong): (UInt64, Bool) = UInt64(max(0, settings.retentionMs))
        .multipliedReportingOverflow(by: 1_000_000)
      limits.age = isTooLong ? .max : age
    }
    return limits
  }
}
