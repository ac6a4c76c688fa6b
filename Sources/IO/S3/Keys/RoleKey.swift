internal import CommitLog

/// The key of a role, which STS issues for a web identity token or for another key.
struct RoleKey: KeySource {
  /// What entitles to the role.
  enum Proof: Sendable {
    case tokenFile(String)
    case key(any KeySource)
  }

  let role: String
  let proof: Proof
  /// Parameters of the request besides the role and the proof.
  let parameters: [String: String]
  let endpoint: Endpoint
  let region: String
  let route: Route

  var name: String {
    switch proof {
    case .tokenFile(let path): "STS at \(endpoint.origin) (role \(role), web identity \(path))"
    case .key(let source): "STS at \(endpoint.origin) (role \(role), by \(source.name))"
    }
  }

  func fetch(_ runtime: S3Runtime) throws(ObjectStoreError) -> IssuedKey {
    let request: S3Request
    let secrets: [String]
    switch proof {
    case .tokenFile(let path):
      let token: String = try token(in: path)
      request = form(["Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": token])
      secrets = [token]
    case .key(let source):
      let credentials: S3Credentials
      do {
        credentials = try source.fetch(runtime).credentials
      } catch {
        throw ObjectStoreError(error.kind, "\(source.name) fails: \(error)")
      }
      let scope = S3Request.Scope(host: endpoint.host, region: region, service: "sts")
      request = form(["Action": "AssumeRole"])
        .signed(by: credentials, for: scope, time: runtime.now())
      secrets = credentials.secrets
    }
    return try ask(request.sent(to: endpoint.origin, by: route), runtime, hiding: secrets) {
      (response: S3Response) throws(ObjectStoreError) in
      let fields: XMLText? = response.xml.elements("Credentials").first
      return try IssuedKey(response, now: runtime.now()) { fields?[$0] }
    } advice: {
      $0 == 403 ? "check the role's name and its trust policy" : nil
    }
  }

  private func form(_ own: [String: String]) -> S3Request {
    var fields: [String: String] = parameters.merging(own) { $1 }
    (fields["Version"], fields["RoleArn"]) = ("2011-06-15", role)
    return S3Request(
      "POST", path: endpoint.path, headers: ["content-type": "application/x-www-form-urlencoded"],
      body: Array(S3Request.form(fields).utf8))
  }
}
