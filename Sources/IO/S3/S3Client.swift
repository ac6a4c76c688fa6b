internal import CommitLog
internal import Synchronization

/// Signs requests, sends them to a store, and repeats them after transient errors.
final class S3Client: Sendable {
  /// What a request does, for the text of an error.
  enum Action: String {
    case list, read, write, delete

    var right: String {
      switch self {
      case .list: "s3:ListBucket"
      case .read: "s3:GetObject"
      case .write: "s3:PutObject"
      case .delete: "s3:DeleteObject"
      }
    }
  }

  let keys: any KeySupply
  /// Seconds by which the store's clock is ahead, once it has refused a request for that.
  let clockError: Atomic<Int> = Atomic(0)
  /// As in `ObjectStore`. Asking the store would need another right.
  let keepsVersions: Atomic<Bool> = Atomic(false)
  private let address: S3Address
  private let scope: S3Request.Scope
  private let route: Route
  private let runtime: S3Runtime

  init(_ options: S3Options, keys: any KeySupply, runtime: S3Runtime) {
    self.keys = keys
    self.runtime = runtime
    address = options.address
    route = options.route
    scope = S3Request.Scope(
      host: address.host, region: options.region, service: options.dialect.service,
      dialect: options.dialect)
  }

  func cancel() { runtime.transport.cancel() }

  /// Returns the first response that `accepts` takes.
  func send(_ request: S3Request, to action: Action, _ name: String, accepts: (S3Response) -> Bool)
    throws(ObjectStoreError) -> S3Response
  {
    var retries: Retries = .init(runtime)
    while true {
      let credentials: S3Credentials
      do {
        credentials = try keys.current()
      } catch {
        throw failure(error.kind, action, name, error.description)
      }
      let response: S3Response
      do {
        response = try perform(request, credentials)
      } catch {
        if retries.pause(after: error) { continue }
        throw failure(error.kind, action, name, error.explanation(for: route))
      }
      if !response.hasLateError, accepts(response) { return response }
      if prepareRepeat(after: response, credentials), retries.pause(after: response) { continue }
      let why: String = explanation(of: response, to: action, credentials)
      throw failure(response.failureKind, action, name, why)
    }
  }

  func failure(_ kind: ObjectStoreError.Kind, _ action: Action, _ name: String, _ why: String)
    -> ObjectStoreError
  {
    ObjectStoreError(kind, "cannot \(action.rawValue) \(address.url)/\(name): \(why)")
  }

  private func perform(_ request: S3Request, _ credentials: S3Credentials) throws(TransportFailure)
    -> S3Response
  {
    let time: Int = runtime.now() + clockError.load(ordering: .relaxed)
    let signed: S3Request = request.signed(by: credentials, for: scope, time: time)
    var response: S3Response = try runtime.transport.perform(
      signed.sent(to: address.origin, by: route))
    response.hasLateError =
      response.status == 200 && !request.readsObject && response.xml.rootName == "Error"
    // Cloudflare R2 has no versions, but names one after each upload.
    if response.hasVersion, request.method != "PUT" {
      keepsVersions.store(true, ordering: .relaxed)
    }
    return response
  }

  /// Corrects the time or the key if the store has refused that. Returns whether another attempt may succeed.
  private func prepareRepeat(after response: S3Response, _ credentials: S3Credentials) -> Bool {
    if response.code == "RequestTimeTooSkewed", let date: Int = response.date {
      clockError.store(date - runtime.now(), ordering: .relaxed)
      return true
    }
    return response.isTransient || response.refusesOldKey && keys.replace(credentials)
  }

  private func explanation(of response: S3Response, to action: Action, _ credentials: S3Credentials)
    -> String
  {
    let refusal = Refusal(
      response: response, right: action.right, region: scope.region, keyOrigin: keys.origin,
      secrets: credentials.secrets)
    return "\(refusal)" + (keys.fault.map { "; an earlier key is in use, because \($0)" } ?? "")
  }
}
