package import GRPCWire
package import Serving

/// Who makes a call. Set by the server's access control: for a connection, or for a single call with an access token.
package protocol CallAuthorization: AnyObject {
  /// The caller's name in the access rules.
  var subject: String { get }

  /// Returns a function that tells whether the caller may still call the method at `path` for an object; nil: for any
  /// one. The server calls it, on any thread, just before it makes a change that was queued.
  func laterCheck(of path: String) -> @Sendable (_ object: String?) -> Bool

  /// Returns a function that tells for which objects the current rules allow the method at `path`; for "*", whether they
  /// allow it for all. It does not check who the caller is, and may be called on any thread.
  func permittedObjects(of path: String) -> @Sendable (_ object: String) -> Bool

  /// The same for one object, on the call's event loop.
  func permits(_ path: String, on object: String) -> Bool

  /// What the current rules allow for the method at `path`. Later rules do not change the result.
  func rights(of path: String) -> ObjectRights

  /// Adds to a denial what its client needs to overcome it.
  func explaining(_ denial: Status) -> Status
}

extension CallAuthorization {
  package func permits(_ path: String, on object: String) -> Bool {
    permittedObjects(of: path)(object)
  }

  package func explaining(_ denial: Status) -> Status { denial }
}

extension ServerCall {
  /// Who makes this call; nil if the server has no access control.
  package var authorization: (any CallAuthorization)? {
    tokenAuthorization ?? connection.authorization
  }

  /// Checks that the rules allow this call for these objects. If they do, later changes of the rules are checked for them, too,
  /// and no longer for earlier ones.
  package func refusal(on objects: [String]) -> Status? {
    let before = exchange(&self.objects, with: objects)
    guard !mayUseAllObjects, objects != before, let refusal = route.method.refusal(self) else {
      return nil
    }
    self.objects = before
    return refusal
  }

  /// See `CallAuthorization.permittedObjects`.
  package var permittedObjects: @Sendable (_ object: String) -> Bool {
    guard let authorization else { return { _ in true } }
    return authorization.permittedObjects(of: path)
  }

  /// The caller's name in the access rules.
  package var subject: String { authorization?.subject ?? "" }
}
