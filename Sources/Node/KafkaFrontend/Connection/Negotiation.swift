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
  private(set) var failure: ClientSession.Failure?

  /// Answers a SASL message without a request header. A failure has no response.
  init(bare message: [UInt8], _ session: ClientSession) {
    do {
      _ = try session.authenticate(message)
      response = [[0, 0, 0, 0]]
    } catch {
      failure = error
    }
  }

  /// Returns nil for all other requests.
  init?(_ header: RequestHeader, _ reader: inout KafkaReader, _ session: ClientSession)
    throws(KafkaWireError)
  {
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
      var answer = KafkaSaslAuthenticateResponse()
      do { answer.sessionLifetimeMs = try session.authenticate(request.authBytes) } catch {
        failure = error
        guard let code = error.code else { return }
        (answer.errorCode, answer.errorMessage) = (code, error.message)
      }
      response = answer.frame(.saslAuthenticate, correlationId: id, version: version)
    default: return nil
    }
  }
}
