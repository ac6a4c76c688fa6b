import AccessGate
import KafkaWire
import LogAPI
import Protobuf

/// Answers DescribeAcls with the access rules. A subject is listed with the rules of its groups, which Kafka does not have.
struct AccessListing {
  private typealias Resource = KafkaDescribeAclsResponse.Resource

  private static let pattern: (match: Int8, literal: Int8, prefixed: Int8) = (2, 3, 4)
  private static let permission: (deny: Int8, allow: Int8) = (2, 3)
  /// In a filter, for each kind of number.
  private static let any: Int8 = 1
  private static let principalPrefix: String = "User:"
  /// Groups multiply the rules by their members.
  private static let maxRules: Int = 50_000
  private static let bytesOfRule: Int = 512

  private let filter: KafkaDescribeAclsRequest
  private var resources: [String: Resource] = [:]
  /// The rules that were looked at.
  private var count: Int = 0

  /// Needs the right of `acl check` for another subject.
  static func describe(
    _ request: KafkaDescribeAclsRequest, _ call: KafkaCall<KafkaDescribeAclsResponse>
  ) {
    guard call.authorize(.getStatus, on: LogName.default) else {
      return call.respond(
        refusal(.clusterAuthorizationFailed, "this needs the action cluster.read"))
    }
    call.inBackground { [gate = call.loop.configuration.gate] () -> AccessListing in
      var listing: AccessListing = AccessListing(filter: request)
      listing.addAll(of: gate)
      return listing
    } then: { listing in
      guard listing.count <= maxRules, call.reserve(listing.count * bytesOfRule) else {
        return call.respond(
          refusal(.policyViolation, "there are too many rules to list: name a principal"))
      }
      call.respond(inBackground: {
        KafkaDescribeAclsResponse {
          $0.resources = listing.resources.sorted { $0.key < $1.key }.map(\.value)
        }
      })
    }
  }

  private static func refusal(_ code: KafkaErrorCode, _ message: String)
    -> KafkaDescribeAclsResponse
  {
    KafkaDescribeAclsResponse { ($0.errorCode, $0.errorMessage) = (code, message) }
  }

  private mutating func addAll(of gate: AccessGate) {
    guard filter.hostFilter?.isExactly("*") ?? true else { return }
    let rules: (String, String) -> [(object: String, isDenial: Bool)] = gate.ruleListing
    let subjects: [String] = gate.subjects().filter {
      filter.principalFilter?.isExactly(Self.principalPrefix + $0) ?? true
    }
    for subject in subjects.sorted(by: { $0.utf8.lexicographicallyPrecedes($1.utf8) })
    where count <= Self.maxRules {
      for (action, type, operations) in KafkaOperation.ofActions {
        var seen: Set<String> = []
        for (object, isDenial) in rules(subject, action) {
          count += 1
          guard let resource = Self.resource(type, object), matches(resource) else { continue }
          let key: String = "\(type.rawValue) \(resource.resourceName) \(resource.patternType)"
          guard seen.insert("\(key) \(isDenial)").inserted else { continue }
          let found: [KafkaDescribeAclsResponse.Acl] = entries(
            subject, operations, isDenial: isDenial)
          if !found.isEmpty { resources[key, default: resource].acls += found }
        }
      }
    }
  }

  private func entries(_ subject: String, _ operations: [KafkaOperation], isDenial: Bool)
    -> [KafkaDescribeAclsResponse.Acl]
  {
    let permission: Int8 = isDenial ? Self.permission.deny : Self.permission.allow
    guard [Self.any, permission].contains(filter.permissionType) else { return [] }
    return operations.filter { [Self.any, $0.rawValue].contains(filter.operation) }.map {
      operation in
      KafkaDescribeAclsResponse.Acl {
        ($0.principal, $0.host) = (Self.principalPrefix + subject, "*")
        ($0.operation, $0.permissionType) = (operation.rawValue, permission)
      }
    }
  }

  /// Nil for a rule about the cluster that does not cover the default log, and so has no effect.
  private static func resource(_ type: KafkaOperation.Resource, _ object: String) -> Resource? {
    var found: Resource = Resource { ($0.resourceType, $0.resourceName) = (type.rawValue, object) }
    if object.hasSuffix("*"), object != "*" {
      (found.resourceName, found.patternType) = (String(object.dropLast()), pattern.prefixed)
    }
    guard type == .cluster else { return found }
    guard covers(found, LogName.default) else { return nil }
    return Resource { ($0.resourceType, $0.resourceName) = (type.rawValue, "kafka-cluster") }
  }

  private static func covers(_ resource: Resource, _ name: String) -> Bool {
    resource.patternType == pattern.prefixed
      ? name.utf8.starts(with: resource.resourceName.utf8)
      : resource.resourceName == "*" || resource.resourceName.isExactly(name)
  }

  private func matches(_ resource: Resource) -> Bool {
    guard [Self.any, resource.resourceType].contains(filter.resourceTypeFilter),
      [Self.any, Self.pattern.match, resource.patternType].contains(filter.patternTypeFilter)
    else { return false }
    guard let name = filter.resourceNameFilter else { return true }
    return filter.patternTypeFilter == Self.pattern.match
      ? Self.covers(resource, name) : resource.resourceName.isExactly(name)
  }
}
