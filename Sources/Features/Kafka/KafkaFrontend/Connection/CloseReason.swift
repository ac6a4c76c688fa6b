/// Why the server closes a connection. Kafka's protocol has no way to tell the client, so it is logged.
struct CloseReason: Error {
  /// The label in the metrics.
  enum Kind: String, CaseIterable {
    case tls, authentication, malformed, unsupported, memory, slow, refused
    case tooLarge = "too_large"
    case tooMany = "too_many"
  }

  static let outOfMemory = CloseReason(.memory, "the server's memory for clients is used up")

  let kind: Kind
  let text: String

  init(_ kind: Kind, _ text: String) {
    self.kind = kind
    self.text = text
  }
}
