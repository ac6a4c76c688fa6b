import AccessControl
import ClusterProtocol
import KafkaWire
import LogAPI
import LogOperations
import LogState
import Protobuf
import UserOperations

/// Translates between Kafka's ACLs and access rules.
extension KafkaAcl {
  fileprivate static let pattern: (match: Int8, literal: Int8, prefixed: Int8) = (2, 3, 4)
  fileprivate static let permission: (deny: Int8, allow: Int8) = (2, 3)
  private static let clusterName: String = "kafka-cluster"

  /// Nil for a rule about the cluster that does not cover the default log, and so has no effect.
  /// - Parameter object: a name, or a prefix with its star.
  init?(
    _ principal: String, _ operation: KafkaOperation, on resource: KafkaOperation.Resource,
    _ object: String, denies: Bool
  ) {
    self.init()
    (entry.principal, entry.host, entry.operation) = (principal, "*", operation.rawValue)
    entry.permissionType = denies ? Self.permission.deny : Self.permission.allow
    (resourceType, resourceName) = (resource.rawValue, object)
    if object.hasSuffix("*"), object != "*" {
      (resourceName, patternType) = (String(object.dropLast()), Self.pattern.prefixed)
    }
    switch resource {
    case .topic: break
    case .group, .transactionalID:
      // A group whose name is a star must not look like all groups.
      if object != "%2A" { resourceName = KafkaGroupName.id(of: resourceName) }
    case .cluster:
      guard covers(LogName.default) else { return nil }
      (resourceName, patternType) = (Self.clusterName, Self.pattern.literal)
    }
  }

  /// The ACL that a stored rule was created from, or else those that come nearest to it.
  static func all(of rule: StoredRule, _ principal: String) -> [KafkaAcl] {
    var kinds: [(resource: KafkaOperation.Resource, operation: KafkaOperation)] = []
    if let kind = KafkaOperation.ofStoredActions[rule.action] {
      kinds = [kind]
    } else if let grant = Grant(rule.action) {
      let actions: [Action] = (grant.rights + (rule.denies ? [] : grant.implied)).map(\.action)
      kinds = KafkaOperation.equivalents.filter { actions.contains($0.action) }.map {
        ($0.resource, $0.operation)
      }
    }
    return kinds.compactMap {
      KafkaAcl(principal, $0.operation, on: $0.resource, rule.object, denies: rule.denies)
    }
  }

  /// The valid rule that means the same.
  func rule(_ principals: Principals) throws(TopicError) -> AccessRule {
    guard let resource = KafkaOperation.Resource(rawValue: resourceType) else {
      throw TopicError(
        .invalidRequest, "an ACL is for topics, groups, transactional ids or the cluster")
    }
    guard let action = KafkaOperation(rawValue: entry.operation)?.action(on: resource),
      Grant(action) != nil
    else {
      let known: [String] = KafkaOperation.allCases.filter { Grant($0.action(on: resource)) != nil }
        .map(\.name)
      throw TopicError(
        .invalidRequest, "the operations on a \(resource.name) are \(known.joined(separator: ", "))"
      )
    }
    guard [Self.permission.allow, Self.permission.deny].contains(entry.permissionType) else {
      throw TopicError(.invalidRequest, "the permission must be Allow or Deny")
    }
    guard entry.host.isExactly("*") else {
      throw TopicError(
        .invalidRequest, "rules do not depend on a client's address: the host must be *")
    }
    var rule = AccessRule()
    (rule.subject, rule.object) = (
      try principals.subject(of: entry.principal), try object(resource)
    )
    (rule.action, rule.denies) = (action, entry.permissionType == Self.permission.deny)
    do { _ = try StoredRule(validating: rule) } catch { throw TopicError(error) }
    return rule
  }

  private func object(_ resource: KafkaOperation.Resource) throws(TopicError) -> String {
    let isPrefix: Bool = patternType == Self.pattern.prefixed
    guard isPrefix || patternType == Self.pattern.literal else {
      throw TopicError(.invalidRequest, "the pattern type must be literal or prefixed")
    }
    if resource == .cluster {
      guard !isPrefix, resourceName.isExactly(Self.clusterName) else {
        throw TopicError(.invalidRequest, "the cluster has the literal name \(Self.clusterName)")
      }
      return "*"
    }
    if !isPrefix, resourceName.isExactly("*") { return "*" }
    guard let name = KafkaGroupName.escaping(resourceName) else {
      throw TopicError(
        .invalidRequest, "a resource's name has 1 to \(KafkaGroupName.maxBytes) bytes")
    }
    guard resource != .topic || name.isExactly(resourceName) else {
      throw TopicError(
        .invalidRequest,
        "no topic can match \(TopicError.quoted(resourceName)): a name has \(LogName.rule). "
          + "For a prefix, use the pattern type prefixed, without a star")
    }
    return isPrefix ? name + "*" : name
  }

  fileprivate func covers(_ name: String) -> Bool {
    patternType == Self.pattern.prefixed
      ? name.utf8.starts(with: resourceName.utf8)
      : resourceName.isExactly("*") || resourceName.isExactly(name)
  }
}

extension KafkaAclFilter {
  /// For each kind of number.
  private static let any: Int8 = 1
  /// The highest numbers in Kafka 4.2.
  private static let last: (resource: Int8, operation: Int8) = (7, 15)

  /// Why the filter is invalid; nil if it is valid.
  var refusal: TopicError? {
    let numbers: [(name: String, value: Int8, last: Int8)] = [
      ("resource type", resourceTypeFilter, Self.last.resource),
      ("pattern type", patternTypeFilter, KafkaAcl.pattern.prefixed),
      ("operation", operation, Self.last.operation),
      ("permission", permissionType, KafkaAcl.permission.allow),
    ]
    return numbers.first { !(Self.any...$0.last).contains($0.value) }.map {
      TopicError(.invalidRequest, "the filter has the unknown \($0.name) \($0.value)")
    }
  }

  func matches(principal: String) -> Bool { principalFilter?.isExactly(principal) ?? true }

  func matches(_ acl: KafkaAcl) -> Bool {
    func fits(_ asked: Int8, _ found: Int8) -> Bool { asked == Self.any || asked == found }
    guard fits(resourceTypeFilter, acl.resourceType), fits(operation, acl.entry.operation),
      fits(permissionType, acl.entry.permissionType), matches(principal: acl.entry.principal),
      hostFilter?.isExactly(acl.entry.host) ?? true
    else { return false }
    if patternTypeFilter == KafkaAcl.pattern.match {
      return resourceNameFilter.map(acl.covers) ?? true
    }
    return fits(patternTypeFilter, acl.patternType)
      && resourceNameFilter?.isExactly(acl.resourceName) ?? true
  }
}
