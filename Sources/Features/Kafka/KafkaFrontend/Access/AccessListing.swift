import AccessControl
import ClusterProtocol
import KafkaWire
import LogAPI
import LogState

/// The ACLs that match some filters. A subject of the file is listed with the rules of its groups, which Kafka does not have.
struct AccessListing: Sendable {
  enum Origin {
    case file(line: Int)
    /// A rule of `acl grant` can stand for several ACLs. It is whole if the filters match them all.
    case stored(AccessRule, isWhole: Bool)
  }

  typealias Match = (acl: KafkaAcl, origin: Origin)

  /// Both for the matches, and for the file's rules that are looked at: groups multiply those by their members.
  private static let maxRules: Int = 50_000
  private static let bytesOfMatch: Int = 512

  /// For each filter.
  private(set) var matches: [[Match]]
  private let filters: [KafkaAclFilter]
  private var count: (matches: Int, inFile: Int) = (0, 0)

  init(_ filters: [KafkaAclFilter], _ principals: Principals) {
    (self.filters, matches) = (filters, filters.map { _ in [] })
    for subject in principals.file.subjects.sorted(by: {
      $0.utf8.lexicographicallyPrecedes($1.utf8)
    }) {
      addFileRules(of: subject, principals)
    }
    for access in principals.table.all {
      add(access, as: principals.name(ofStored: access.subject))
    }
  }

  var isComplete: Bool { max(count.matches, count.inFile) <= Self.maxRules }
  /// The memory for a response.
  var bytes: Int { count.matches * Self.bytesOfMatch }

  /// All matches by their resources, each once.
  var resources: [KafkaDescribeAclsResponse.Resource] {
    var found: [[UInt8]: KafkaDescribeAclsResponse.Resource] = [:]
    var seen: Set<[[UInt8]]> = []
    for (acl, _) in matches.joined() {
      let key = Array("\(acl.resourceType) \(acl.resourceName) \(acl.patternType)".utf8)
      let entry = Array(
        "\(acl.entry.operation) \(acl.entry.permissionType) \(acl.entry.principal)".utf8)
      guard seen.insert([key, entry]).inserted else { continue }
      let resource = KafkaDescribeAclsResponse.Resource {
        ($0.resourceType, $0.resourceName) = (acl.resourceType, acl.resourceName)
        $0.patternType = acl.patternType
      }
      found[key, default: resource].acls.append(acl.entry)
    }
    return found.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
  }

  private mutating func addFileRules(of subject: String, _ principals: Principals) {
    let principal: String = principals.name(inFile: subject)
    let places: [Int] = placesOfFilters(for: principal)
    for action in Action.allCases where !places.isEmpty && isComplete {
      let kinds: [KafkaOperation.Equivalent] = KafkaOperation.equivalents.filter {
        $0.action == action
      }
      for rule in principals.file.rules(of: subject, action) where !kinds.isEmpty && isComplete {
        count.inFile += 1
        let acls: [KafkaAcl] = kinds.compactMap {
          KafkaAcl(
            principal, $0.operation, on: $0.resource, rule.object.text, denies: rule.effect == .deny
          )
        }
        add(acls, from: .file(line: rule.line), to: places)
      }
    }
  }

  private mutating func add(_ access: SubjectAccess, as principal: String) {
    let places: [Int] = placesOfFilters(for: principal)
    for stored in access.rules where !places.isEmpty && isComplete {
      let acls: [KafkaAcl] = KafkaAcl.all(of: stored, principal)
      let isWhole: Bool = acls.allSatisfy { acl in places.contains { filters[$0].matches(acl) } }
      var rule = AccessRule()
      (rule.subject, rule.object) = (access.subject, stored.object)
      (rule.action, rule.denies) = (stored.action, stored.denies)
      add(acls, from: .stored(rule, isWhole: isWhole), to: places)
    }
  }

  private mutating func add(_ acls: [KafkaAcl], from origin: Origin, to places: [Int]) {
    for place in places {
      for acl in acls where filters[place].matches(acl) {
        matches[place].append((acl, origin))
        count.matches += 1
      }
    }
  }

  private func placesOfFilters(for principal: String) -> [Int] {
    filters.indices.filter { filters[$0].matches(principal: principal) }
  }
}
