internal import CommitLog
internal import Foundation
internal import JSON

/// One of the places in which AWS's SDKs look for a key.
protocol KeySource: Sendable {
  /// Completes "the key from ...".
  var name: String { get }
  /// May block for the time of some requests.
  func fetch(_ runtime: S3Runtime) throws(ObjectStoreError) -> IssuedKey
}

/// A key as its source has returned it.
struct IssuedKey: Sendable {
  var credentials: S3Credentials
  /// Seconds until it expires; nil if it does not.
  var lifetime: Int?
}

extension IssuedKey {
  /// Parses the fields that STS, container endpoints and instances have in common.
  /// The lifetime is by the issuer's clock if the response has that, because this machine's may be wrong.
  init(_ response: S3Response, now: Int, field: (String) -> String?) throws(ObjectStoreError) {
    guard let keyID: String = field("AccessKeyId"), let secret: String = field("SecretAccessKey"),
      let credentials = S3Credentials(
        keyID: keyID, secret: secret,
        token: (field("SessionToken") ?? field("Token")).flatMap { $0.isEmpty ? nil : $0 })
    else { throw ObjectStoreError(.denied, "its answer has no valid key") }
    self.init(credentials: credentials)
    guard let expiration: String = field("Expiration") else { return }
    guard let nanoseconds: UInt64 = CalendarTime.parse(expiration) else {
      throw ObjectStoreError(.denied, "its answer has an Expiration that is no time")
    }
    lifetime = Int(nanoseconds / 1_000_000_000) - (response.date ?? now)
  }

  init(json response: S3Response, now: Int) throws(ObjectStoreError) {
    let json: JSONValue? = response.body.withUnsafeBytes { try? JSONValue(parsing: $0) }
    func field(_ name: String) -> String? {
      if case .string(let text)? = json?[name] { text } else { nil }
    }
    if let code: String = field("Code"), code != "Success" {
      throw ObjectStoreError(.denied, "it answers \(S3Response.shown(code, hiding: []))")
    }
    try self.init(response, now: now, field: field)
  }
}

extension KeySource {
  /// Parses a response with the status 200. Repeats the request after transient errors, and after an answer that cannot be
  /// parsed: it may have been cut off.
  /// - Parameter advice: the remedy for the status of a lasting refusal, or with nil for a timeout.
  func ask<Value>(
    _ request: HTTPRequest, _ runtime: S3Runtime, hiding secrets: [String],
    parse: (S3Response) throws(ObjectStoreError) -> Value, advice: (Int?) -> String?
  ) throws(ObjectStoreError) -> Value {
    func advised(_ status: Int?) -> String { advice(status).map { "; " + $0 } ?? "" }
    var retries: Retries = .init(runtime)
    while true {
      let response: S3Response
      do {
        response = try runtime.transport.perform(request)
      } catch {
        if retries.pause(after: error) { continue }
        let why: String = error.explanation(for: request.route)
        throw ObjectStoreError(error.kind, why + (error.cause == .timedOut ? advised(nil) : ""))
      }
      guard response.status == 200 else {
        let why: String = "it answers " + response.summary(hiding: secrets)
        guard response.isTransient else {
          throw ObjectStoreError(.denied, why + advised(response.status))
        }
        if retries.pause(after: response) { continue }
        throw ObjectStoreError(.unavailable, why)
      }
      do {
        return try parse(response)
      } catch {
        guard retries.pause(after: response) else { throw error }
      }
    }
  }

  /// Reads a token, which its platform replaces from time to time.
  func token(in path: String) throws(ObjectStoreError) -> String {
    let token: String
    do {
      token = try SmallFile.text(at: path).trimmingCharacters(in: .whitespacesAndNewlines)
    } catch {
      throw ObjectStoreError(.denied, "the token file \(path) \(error)")
    }
    guard !token.isEmpty else { throw ObjectStoreError(.denied, "the token file \(path) is empty") }
    return token
  }
}
