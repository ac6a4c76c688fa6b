import CommitLog
import Maintenance
import Replication

/// Follows the objects below `owners/`, and checks who writes under which number (invariant 6).
struct ClaimChecker {
  /// The histories that have been told to take over.
  var mayClaim: Set<Int> = []
  /// Copies of data folders that run at new addresses.
  var moved: Set<Int> = []
  /// For a copy at the same addresses, the first history that has run there. The bucket cannot tell such twins apart.
  private var originals: [Int: Int] = [:]
  /// The history that has claimed each number.
  private var owners: [UInt64: Int] = [:]
  private var shared: Set<UInt64> = []

  var highest: UInt64 { owners.keys.max() ?? 0 }
  var owner: Int { owners[highest] ?? 0 }
  var hasChangedOwner: Bool { owners.values.contains { $0 != 0 } }

  func claimant(of number: UInt64) -> Int? { owners[number] }

  func lastNumber(of history: Int) -> UInt64? { owners.filter { $0.value == history }.keys.max() }

  mutating func add(twin: Int, of history: Int) { originals[twin] = original(history) }

  /// Also true for a history and itself.
  func areTwins(_ one: Int, _ other: Int?) -> Bool { original(one) == other.map(original) }

  private func original(_ history: Int) -> Int { originals[history] ?? history }

  /// Whether a take-over has followed this claim.
  func isSucceeded(_ number: UInt64) -> Bool {
    owners.keys.contains { $0 > number && !shared.contains($0) }
  }

  /// The same for a take-over by another cluster.
  func isDeposed(_ number: UInt64) -> Bool {
    owners.contains {
      $0.key > number && !shared.contains($0.key) && !areTwins($0.value, owners[number])
    }
  }

  mutating func check(_ change: SimulatedStore.Change) throws {
    let history: Int = change.history
    guard !change.name.hasPrefix(BucketOwners.prefix) else { return try checkClaim(change) }
    var isOwner: Bool = owners.values.contains { areTwins(history, $0) }
    if change.bytes != nil, let name = ObjectName(change.name) {
      isOwner = areTwins(history, owners[name.owner])
    }
    guard isOwner else {
      throw Breach("invariant 6: history \(history) changes \(change.name), but is not the owner")
    }
  }

  private mutating func checkClaim(_ change: SimulatedStore.Change) throws {
    let (history, number): (Int, UInt64) = (change.history, BucketOwners([change.name]).last)
    let isAllowed: Bool
    switch change.name {
    case BucketOwners.claim(number):
      isAllowed =
        mayClaim.contains(history) || history == 0 && !hasChangedOwner
        || moved.contains(history) && shared.contains(number)
      owners[number] = history
    case BucketOwners.sharing(number):
      isAllowed = moved.contains(history)
      shared.insert(number)
    default:
      isAllowed = moved.contains(history) || originals.values.contains(original(history))
    }
    guard isAllowed, change.bytes != nil else {
      throw Breach("invariant 6: history \(history) changes \(change.name) by itself")
    }
  }
}
