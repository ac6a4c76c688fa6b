import AccessControl
import ClusterProtocol
import KafkaWire
import LogState
import Passwords
import UserOperations

/// DescribeUserScramCredentials and AlterUserScramCredentials, on any server.
enum CredentialHandlers {
  private typealias Descriptions = KafkaDescribeUserScramCredentialsResponse
  private typealias Outcomes = KafkaAlterUserScramCredentialsResponse
  private typealias Upsertion = KafkaAlterUserScramCredentialsRequest.Upsertion
  /// Without `new`, a deletion.
  private typealias Edit = (name: String, mechanism: Int8, new: Upsertion?)

  private static let maxItems: Int = 10_000
  private static let saltBytes: ClosedRange<Int> = 1...256
  /// Memory for the description of a user.
  private static let userBytes: Int = 512

  static func add(to routes: inout KafkaRoutes) {
    routes.add(describe)
    routes.add(alter)
  }

  private static func describe(
    _ request: KafkaDescribeUserScramCredentialsRequest, _ call: KafkaCall<Descriptions>
  ) {
    call.readAccess(needs: .clusterRead, items: (request.users?.count ?? 0, maxItems)) { error in
      Descriptions { ($0.errorCode, $0.errorMessage) = (error.code, error.message) }
    } then: { principals in
      let (table, asked): (AccessTable, [String]) = (
        principals.table, request.users?.map(\.name) ?? []
      )
      guard !asked.isEmpty || call.reserve(table.userCount * userBytes) else {
        return call.closeConnection("no memory for a list of \(table.userCount) users")
      }
      call.respond(inBackground: {
        let names: [String] =
          asked.isEmpty
          ? table.all.filter(\.isUser).compactMap { UserName.name(in: $0.subject) } : asked
        var response = Descriptions()
        response.results = grouped(names, by: \.self).map {
          description(of: $0[0], isRepeated: $0.count > 1, table)
        }
        return response
      })
    }
  }

  private static func description(of name: String, isRepeated: Bool, _ table: AccessTable)
    -> Descriptions.User
  {
    var user = Descriptions.User { $0.user = name }
    let found: [PasswordVerifier] = verifiers(of: name, table)
    if isRepeated {
      (user.errorCode, user.errorMessage) = (
        .duplicateResource, "the request names this user twice"
      )
    } else if found.isEmpty {
      (user.errorCode, user.errorMessage) = (
        .resourceNotFound, "there is no user \(TopicError.quoted(name))"
      )
    } else {
      user.credentialInfos = found.sorted { $0.hashBits < $1.hashBits }.map { verifier in
        .init {
          ($0.mechanism, $0.iterations) = (
            verifier.hash.number, Int32(clamping: verifier.iterations)
          )
        }
      }
    }
    return user
  }

  /// The edits of one user succeed or fail together.
  private static func alter(
    _ request: KafkaAlterUserScramCredentialsRequest, _ call: KafkaCall<Outcomes>
  ) {
    @Sendable func editsByUser() -> [[Edit]] {
      let deletions: [Edit] = request.deletions.map { ($0.name, $0.mechanism, nil) }
      let upsertions: [Edit] = request.upsertions.map { ($0.name, $0.mechanism, $0) }
      return grouped(deletions + upsertions) { $0.name }
    }
    @Sendable func result(_ edits: [Edit], _ outcome: Result<Void, TopicError>) -> Outcomes.User {
      .init {
        ($0.user, $0.errorCode, $0.errorMessage) = (edits[0].name, outcome.code, outcome.message)
      }
    }
    call.readAccess(
      needs: .access, items: (request.deletions.count + request.upsertions.count, maxItems)
    ) { error in
      Outcomes { $0.results = editsByUser().map { result($0, .failure(error)) } }
    } then: { principals in
      call.respond(after: { [users = call.users] in
        let all: [[Edit]] = editsByUser()
        let changes: [Result<AccessChange, TopicError>] = all.map { edits in
          Result { () throws(TopicError) in try change(of: edits[0].name, edits, principals.table) }
        }
        let valid: [AccessChange] = changes.compactMap { try? $0.get() }
        let outcome: Result<Void, TopicError> =
          valid.isEmpty ? .success(()) : await users.enforce(valid)
        return Outcomes {
          $0.results = zip(all, changes).map { result($0, $1.flatMap { _ in outcome }) }
        }
      })
    }
  }

  private static func change(of name: String, _ edits: [Edit], _ table: AccessTable)
    throws(TopicError) -> AccessChange
  {
    guard UserName.isValid(name) else {
      throw TopicError(.unacceptableCredential, "a user's name has \(UserName.rule)")
    }
    var change = AccessChange(.edit, of: UserName.prefix + name)
    for edit in edits {
      guard let hash = ScramHash.allCases.first(where: { $0.number == edit.mechanism }) else {
        throw TopicError(
          .unsupportedSaslMechanism, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
      }
      guard !change.verifiers.contains(where: { $0.hash == hash }) else {
        throw TopicError(
          .duplicateResource, "the request changes \(hash.mechanism) of \(name) twice")
      }
      if let new = edit.new {
        change.verifiers.append(try verifier(new, hash))
      } else if verifiers(of: name, table).contains(where: { $0.hash == hash }) {
        change.verifiers.append(removal(hash))
      } else {
        throw TopicError(.resourceNotFound, "\(name) has no password for \(hash.mechanism)")
      }
    }
    change.verifiers += outdated(by: change.verifiers, among: verifiers(of: name, table))
    return change
  }

  /// Removals of the verifiers that may still accept a password which `edits` replace. Requests have only salted passwords, so
  /// nothing shows whether two mechanisms share one. A mechanism that the user lacks is added, and ends no other. So two
  /// requests can set both, as they must for Kafka, which refuses to alter a user twice in one: the first ends the old password.
  private static func outdated(by edits: [PasswordVerifier], among old: [PasswordVerifier])
    -> [PasswordVerifier]
  {
    let replaces: Bool = edits.contains { new in
      !new.storedKey.isEmpty && old.contains { $0.hash == new.hash && $0 != new }
    }
    guard replaces else { return [] }
    return old.map(\.hash).filter { hash in !edits.contains { $0.hash == hash } }.map(removal)
  }

  private static func removal(_ hash: ScramHash) -> PasswordVerifier {
    var removal = PasswordVerifier()
    removal.hashBits = hash.rawValue
    return removal
  }

  private static func verifier(_ new: Upsertion, _ hash: ScramHash) throws(TopicError)
    -> PasswordVerifier
  {
    let range: ClosedRange<UInt32> = ScramHash.iterations
    guard let iterations = UInt32(exactly: new.iterations), range.contains(iterations) else {
      throw TopicError(
        .unacceptableCredential,
        "a password has \(range.lowerBound) to \(range.upperBound) iterations, not \(new.iterations)"
      )
    }
    guard saltBytes.contains(new.salt.count), new.saltedPassword.count == hash.bytes else {
      throw TopicError(
        .unacceptableCredential,
        "a salt has 1 to \(saltBytes.upperBound) bytes, and a salted password for \(hash.mechanism) has \(hash.bytes)"
      )
    }
    return PasswordVerifier(
      hash, salted: new.saltedPassword, salt: new.salt, iterations: iterations)
  }

  private static func verifiers(of name: String, _ table: AccessTable) -> [PasswordVerifier] {
    table[UserName.prefix + name]?.verifiers.filter(\.isCurrent) ?? []
  }

  /// In the order of the names' bytes. No group is empty.
  private static func grouped<Item>(_ items: [Item], by name: (Item) -> String) -> [[Item]] {
    Dictionary(grouping: items) { Array(name($0).utf8) }
      .sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
  }
}

extension ScramHash {
  /// The mechanism in Kafka's protocol.
  fileprivate var number: Int8 { self == .sha256 ? 1 : 2 }
}
