import KafkaWire

/// The answer to a request that needs no authenticated caller: ApiVersions, and those of SASL.
struct Negotiation {
  private static let versions: [KafkaApiVersionsResponse.VersionRange] = APIKey.allCases.filter(
    \.isAdvertised
  ).map { api in
    .init { ($0.apiKey, $0.maxVersion) = (api.rawValue, api.versions.upperBound) }
  }

  private(set) var response: [[UInt8]] = []
  /// Set if the connection ends after the response.
  private(set) var failure: SASLFailure?
  /// Set while there is no response yet. `complete` takes its verdict.
  private(set) var pending: (@Sendable () async -> SASLStep.Verdict)?
  /// Nil for a bare message.
  let header: RequestHeader?

  /// Answers a SASL message without a request header. A failure has no response.
  init(bare message: [UInt8], _ session: ClientSession) {
    header = nil
    authenticate(message, session)
  }

  /// Returns nil for all other requests.
  init?(_ header: RequestHeader, _ reader: inout KafkaReader, _ session: ClientSession)
    throws(KafkaWireError)
  {
    self.header = header
    let (id, version) = (header.correlationId, header.apiVersion)
    switch (header.api, header.isSupported) {
    case (.apiVersions?, let isSupported):
      // Every client can read version 0, and asks again with a version that it finds there.
      response = KafkaApiVersionsResponse {
        ($0.errorCode, $0.apiKeys) = (isSupported ? .none : .unsupportedVersion, Self.versions)
      }.frame(.apiVersions, correlationId: id, version: isSupported ? version : 0)
    case (.saslHandshake?, true):
      let request = try reader.read(KafkaSaslHandshakeRequest.self, version: version)
      do { try session.begin(request.mechanism, isBare: version == 0) } catch { failure = error }
      let code: KafkaErrorCode = failure?.code ?? KafkaErrorCode.none
      response = KafkaSaslHandshakeResponse {
        ($0.errorCode, $0.mechanisms) = (code, SASLMechanism.allCases.map(\.rawValue))
      }.frame(.saslHandshake, correlationId: id, version: version)
    case (.saslAuthenticate?, true):
      let request = try reader.read(KafkaSaslAuthenticateRequest.self, version: version)
      authenticate(request.authBytes, session)
    default: return nil
    }
  }

  mutating func complete(_ verdict: SASLStep.Verdict, _ session: ClientSession) {
    pending = nil
    var answer = KafkaSaslAuthenticateResponse()
    do { (answer.authBytes, answer.sessionLifetimeMs) = try session.accept(verdict) } catch {
      return fail(error)
    }
    guard header == nil else { return respond(answer) }
    let size: [UInt8] = withUnsafeBytes(of: Int32(answer.authBytes.count).bigEndian) { Array($0) }
    response = [size + answer.authBytes]
  }

  private mutating func authenticate(_ message: [UInt8], _ session: ClientSession) {
    do {
      switch try session.authenticate(message) {
      case .done(let verdict): complete(verdict, session)
      case .pending(let check): pending = check
      }
    } catch {
      fail(error)
    }
  }

  private mutating func fail(_ error: SASLFailure) {
    failure = error
    guard let code = error.code else { return }
    respond(.init { ($0.errorCode, $0.errorMessage) = (code, error.message) })
  }

  private mutating func respond(_ answer: KafkaSaslAuthenticateResponse) {
    guard let header else { return }
    response = answer.frame(
      .saslAuthenticate, correlationId: header.correlationId, version: header.apiVersion)
  }
}
