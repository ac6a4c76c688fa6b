import AccessControl
import KafkaWire
import LogState
import Protobuf

/// Translates between Kafka's principals and the subjects of rules. `User:x` is the user x. In the file's rules it is also
/// a certificate, but only while no user has that name. Otherwise a certificate is `Certificate:x`.
struct Principals: Sendable {
  private static let user: String = "User:"
  private static let certificate: String = "Certificate:"
  private static let token: String = "token:"

  /// Without stored rules.
  let file: Authorizer
  let table: AccessTable

  func name(ofStored subject: String) -> String {
    if let name = UserName.name(in: subject) { return Self.user + name }
    return (subject.utf8.starts(with: Self.token.utf8) ? Self.user : Self.certificate) + subject
  }

  func name(inFile subject: String) -> String {
    let namesake: String = UserName.name(in: subject) == nil ? UserName.prefix + subject : subject
    return table[namesake] == nil ? Self.user + subject : name(ofStored: subject)
  }

  /// The subject of a new ACL.
  func subject(of principal: String) throws(TopicError) -> String {
    if let subject = Self.rest(of: principal, after: Self.certificate),
      name(ofStored: subject).isExactly(principal)
    {
      return subject
    }
    let name: String = Self.rest(of: principal, after: Self.user) ?? ""
    if name.utf8.starts(with: Self.token.utf8) { return name }
    guard !name.isExactly("*") else {
      throw TopicError(
        .invalidRequest, "no rule applies to all clients: name each user in place of User:*")
    }
    guard UserName.isValid(name) else {
      throw TopicError(
        .invalidRequest,
        "the principal \(TopicError.quoted(principal)) is not User:NAME, User:token:NAME or Certificate:NAME; "
          + "a user's name has \(UserName.rule)")
    }
    // Kafka's name for a client without credentials.
    let other: String = name == "ANONYMOUS" ? "anonymous" : name
    let isTaken: Bool = other != name || file.isInFile(other) || table[other] != nil
    guard !isTaken || table[UserName.prefix + name]?.isUser == true else {
      throw TopicError(
        .invalidRequest,
        "\(principal) is ambiguous: write \(Self.certificate)\(other) for the subject \"\(other)\", "
          + "or first create the user \(name)")
    }
    return UserName.prefix + name
  }

  private static func rest(of text: String, after prefix: String) -> String? {
    guard text.utf8.starts(with: prefix.utf8) else { return nil }
    return String(decoding: text.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
  }
}
