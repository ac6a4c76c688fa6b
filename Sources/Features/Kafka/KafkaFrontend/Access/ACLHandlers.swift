import AccessControl
import KafkaWire
import LogAPI
import LogState
import UserOperations

/// DescribeAcls, CreateAcls and DeleteAcls, on any server.
enum ACLHandlers {
  private typealias Deletion = KafkaDeleteAclsResponse.Outcome

  private static let maxCreations: Int = 10_000
  /// Each may be compared with all rules.
  private static let maxFilters: Int = 1_000

  static func add(to routes: inout KafkaRoutes) {
    routes.add(describe)
    routes.add(create)
    routes.add(delete)
  }

  private static func describe(
    _ request: KafkaDescribeAclsRequest, _ call: KafkaCall<KafkaDescribeAclsResponse>
  ) {
    let failure: @Sendable (TopicError) -> KafkaDescribeAclsResponse = { error in
      .init { ($0.errorCode, $0.errorMessage) = (error.code, error.message) }
    }
    call.readAccess(needs: .clusterRead, or: failure) { principals in
      if let refusal = request.refusal { return call.respond(failure(refusal)) }
      list([request], principals, call, or: failure) { listing in
        call.respond(inBackground: { .init { $0.resources = listing.resources } })
      }
    }
  }

  /// Stores all ACLs or none: without a refused denial, the others would allow more than was asked for.
  private static func create(
    _ request: KafkaCreateAclsRequest, _ call: KafkaCall<KafkaCreateAclsResponse>
  ) {
    @Sendable func response(_ outcomes: [Result<Void, TopicError>]) -> KafkaCreateAclsResponse {
      var response = KafkaCreateAclsResponse()
      response.results = outcomes.map { outcome in
        .init { ($0.errorCode, $0.errorMessage) = (outcome.code, outcome.message) }
      }
      return response
    }
    call.readAccess(needs: .access, items: (request.creations.count, maxCreations)) { error in
      response(request.creations.map { _ in .failure(error) })
    } then: { principals in
      call.respond(after: { [users = call.users] in
        let rules: [Result<AccessRule, TopicError>] = request.creations.map { acl in
          Result { () throws(TopicError) in try acl.rule(principals) }
        }
        var outcome: Result<Void, TopicError> = .success(())
        if let reason = rules.compactMap(\.message).first {
          outcome = .failure(
            TopicError(.operationNotAttempted, "another ACL of the request is refused: \(reason)"))
        } else if !rules.isEmpty {
          outcome = await users.enforce(granting: rules.compactMap { try? $0.get() })
        }
        return response(rules.map { $0.flatMap { _ in outcome } })
      })
    }
  }

  private static func delete(
    _ request: KafkaDeleteAclsRequest, _ call: KafkaCall<KafkaDeleteAclsResponse>
  ) {
    let failure: @Sendable (TopicError) -> KafkaDeleteAclsResponse = { error in
      .init { $0.filterResults = request.filters.map { _ in deletion(of: [], .failure(error)) } }
    }
    call.readAccess(needs: .access, items: (request.filters.count, maxFilters), or: failure) {
      principals in
      list(request.filters, principals, call, or: failure) { listing in
        call.respond(after: { [users = call.users] in
          var rules: [AccessRule] = []
          for case (_, .stored(let rule, isWhole: true)) in listing.matches.joined() {
            rules.append(rule)
          }
          // Also without matches, so that a repeated request finds the servers that lack the first one.
          let outcome: Result<Void, TopicError> =
            principals.table.revision == 0 ? .success(()) : await users.enforce(revoking: rules)
          let results: [Deletion] = zip(request.filters, listing.matches).map { filter, matches in
            deletion(of: matches, filter.refusal.map { .failure($0) } ?? outcome)
          }
          return KafkaDeleteAclsResponse { $0.filterResults = results }
        })
      }
    }
  }

  /// A match that stays fails its filter, too: not all clients look at the errors of matches.
  private static func deletion(
    of matches: [AccessListing.Match], _ outcome: Result<Void, TopicError>
  ) -> Deletion {
    var result = Deletion { ($0.errorCode, $0.errorMessage) = (outcome.code, outcome.message) }
    let reasons: [String?] = matches.map { obstacle(to: $0.origin) }
    result.matchingAcls = zip(matches, reasons).map { match, reason in
      .init {
        ($0.acl, $0.errorMessage) = (match.acl, reason ?? outcome.message)
        $0.errorCode = reason == nil ? outcome.code : .policyViolation
      }
    }
    let staying: [String] = reasons.compactMap(\.self)
    guard let first = staying.first else { return result }
    var message: String =
      "\(staying.count) of \(matches.count) matching ACLs cannot be removed: \(first)"
    if staying.count < matches.count { message += ". The others: \(outcome.message ?? "removed")" }
    (result.errorCode, result.errorMessage) = (
      outcome.code == .none ? .policyViolation : outcome.code, message
    )
    return result
  }

  private static func obstacle(to origin: AccessListing.Origin) -> String? {
    switch origin {
    case .stored(_, isWhole: true): nil
    case .stored(let rule, isWhole: false):
      "the rule \"\(rule.action)\" of \(rule.subject) on \(rule.object) covers further operations, so use `distlog-client acl revoke`"
    case .file(let line): "the rule is in the file acl.policy, line \(line)"
    }
  }

  private static func list<Response>(
    _ filters: [KafkaAclFilter], _ principals: Principals, _ call: KafkaCall<Response>,
    or failure: @escaping (TopicError) -> Response, then done: @escaping (AccessListing) -> Void
  ) {
    call.inBackground {
      AccessListing(filters, principals)
    } then: { listing in
      if listing.isComplete, call.reserve(listing.bytes) { return done(listing) }
      call.respond(
        failure(TopicError(.policyViolation, "there are too many rules to list: name a principal")))
    }
  }
}
