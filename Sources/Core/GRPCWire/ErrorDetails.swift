package import Protobuf

/// google.rpc.ErrorInfo: the reason for an error, in a form that programs can evaluate.
package struct ErrorInfo: TableDrivenMessage {
  package var reason = ""
  package var domain = ""
  package var metadata = StringMap()

  package init() {}

  package init(reason: String, domain: String, metadata: StringMap) {
    self.reason = reason
    self.domain = domain
    self.metadata = metadata
  }

  package static let descriptorName = "google.rpc.ErrorInfo"
  package static let table: [TableField<Self>] = [
    .string(1, "reason", \.reason),
    .string(2, "domain", \.domain),
    .map(3, "metadata", of: "google.rpc.ErrorInfo.MetadataEntry", \.metadata),
  ]
}

/// google.rpc.RetryInfo: how long to wait before a retry.
package struct RetryInfo: TableDrivenMessage {
  package var retryDelay: DurationMessage?

  package init() {}

  package init(retryDelay: DurationMessage) { self.retryDelay = retryDelay }

  package static let descriptorName = "google.rpc.RetryInfo"
  package static let table: [TableField<Self>] = [
    .message(1, "retry_delay", \.retryDelay)
  ]
}

/// google.protobuf.Duration.
package struct DurationMessage: TableDrivenMessage {
  package var seconds: Int64 = 0
  /// Nanoseconds below 10^9, with the same sign as `seconds`.
  package var nanos: Int32 = 0

  package init() {}

  package init(_ duration: Duration) {
    let (seconds, attoseconds) = duration.components
    self.seconds = seconds
    nanos = Int32(attoseconds / 1_000_000_000)
  }

  package var duration: Duration { .seconds(seconds) + .nanoseconds(Int64(nanos)) }

  package static let descriptorName = "google.protobuf.Duration"
  package static let table: [TableField<Self>] = [
    .int64(1, "seconds", \.seconds),
    .int32(2, "nanos", \.nanos),
  ]
}

/// google.rpc.LocalizedMessage: an error message for the end user.
package struct LocalizedMessage: TableDrivenMessage {
  /// Language of the message, as a BCP 47 tag.
  package var locale = ""
  package var message = ""

  package init() {}

  package init(locale: String, message: String) {
    self.locale = locale
    self.message = message
  }

  package static let descriptorName = "google.rpc.LocalizedMessage"
  package static let table: [TableField<Self>] = [
    .string(1, "locale", \.locale),
    .string(2, "message", \.message),
  ]
}
