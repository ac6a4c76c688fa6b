import AccessControl
package import GRPCWire
package import LogAPI
package import RPC

/// Access control for gRPC calls.
extension AccessGate {
  /// Returns the access check for calls to `method`; see `RPCMethod.refusal`.
  package func refusal(of method: LogMethod) -> @Sendable (ServerCall) -> Status? {
    let action = RequiredAction(of: method)
    let isAboutCluster = [.cluster, .partOfCluster].contains(method.row.object)
    return { [self] call in
      let rights = rights(of: call)
      if let refusal = rights.refusal(of: action) {
        return action.map { rights.narrowing(refusal, of: $0, to: call.objects) } ?? refusal
      }
      guard let action else { return nil }
      call.mayUseAllObjects = rights.mayUseAllLogs(for: action)
      guard !call.mayUseAllObjects else { return nil }
      return rights.refusal(
        of: action, on: isAboutCluster ? [Self.log] + call.objects : call.objects)
    }
  }

  /// The caller that the call's token or password identifies. If the call has none: that of the client's certificate.
  private func rights(of call: ServerCall) -> CallerRights {
    if let own = call.tokenAuthorization as? CallerRights { return own }
    let client = rights(of: call.connection)
    // Once the call has started, its metadata is gone. If it had a token, `tokenAuthorization` has been set by then.
    guard !call.metadata.isEmpty, case let headers = call.metadata.values("authorization"),
      !headers.isEmpty
    else { return client }
    guard let own = client.others.rights(of: call, headers) else {
      return CallerRights(self) { .failure(.accessNotReady) }
    }
    call.tokenAuthorization = own
    if let notAfter = own.caller?.notAfter, notAfter != .max { call.recheckRights(after: notAfter) }
    return own
  }

  private func rights(of connection: ServerConnectionInfo) -> CallerRights {
    let known = connection.authorization as? CallerRights
    if let known, !known.isOutdated { return known }
    let new = CallerRights(self) { caller(connection.identity) }
    if let known { new.others = known.others }
    connection.authorization = new
    return new
  }

  // MARK: - The gRPC service log.v1.Access

  /// The methods to register with the RPC server. Every caller with a certificate or token may call them.
  package var methods: [RPCMethod] {
    [LogMethod.whoAmI, .checkAccess].map { method in
      RPCMethod(
        path: method.path, shape: method.row.shape, maxMessageBytes: method.row.maxBytes,
        refusal: refusal(of: method)
      ) { [self] call in
        guard let caller = rights(of: call).caller else {
          return RejectedCall(.unauthenticated("the caller is unknown"), call)
        }
        if method == .whoAmI {
          return UnaryCall { [self] (_: WhoAmIRequest) in .success(describe(caller)) }
        }
        return UnaryCall { [self] in check($0, by: caller) }
      }
    }
  }

  package func describe(_ caller: Caller) -> WhoAmIResponse {
    WhoAmIResponse(
      subject: caller.subject, issuer: caller.issuer,
      notAfterUnixNano: caller.notAfter == .max ? 0 : caller.notAfterNanoseconds,
      roles: groups(of: caller.subject))
  }

  /// Answers whether a subject may perform an action. To ask about another subject than itself, a caller needs the
  /// right to read the cluster's status.
  private func check(
    _ request: CheckAccessRequest, by caller: Caller
  ) -> Result<CheckAccessResponse, Status> {
    guard let action = Action(exactly: request.action) else {
      let known = Action.allCases.map(\.rawValue).joined(separator: ", ")
      return .failure(
        Status(
          reason: .invalidArgument, "action: \"\(request.action)\" is not one of \(known)"))
    }
    let subject = request.subject.isEmpty ? caller.subject : request.subject
    if !subject.utf8.elementsEqual(caller.subject.utf8),
      let refusal = refusal(of: .clusterRead, to: caller)
    {
      return .failure(refusal)
    }
    let object = request.object.isEmpty ? Self.log : request.object
    let name =
      object.utf8.starts(with: "log:".utf8) ? String(Substring(object.utf8.dropFirst(4))) : object
    let escaped = action.hasEscapedObject ? try? ObjectPattern(object, isEscaped: true) : nil
    return .success(decide(subject, action, escaped?.text ?? name))
  }
}
