/// Why this history does not own the prefix, and what its operator should do.
struct Exclusion {
  /// For a cluster that has never had a manifest. A take-over would put its empty history in place of the real one.
  static let restore: String =
    "if the servers have lost their data, stop them, and run `distlogd restore --from-bucket`; otherwise give this cluster a prefix of its own"
  static let takeOver: String =
    "if this cluster replaces the owner, as after a restore, run `distlog-client bucket take-over`; never do that in a drill, or if bucket.url is that of another cluster"
  static let uploadAgain: String =
    "check bucket.url. If the bucket has lost objects, put them back. If they are gone for good, or the prefix is a new one, run `distlog-client bucket take-over`"
  static let chooseCopy: String =
    "stop the cluster that is not to go on, and run `distlog-client bucket take-over` on the other"
  static let stopCopy: String =
    "a cluster on the same data folders, or copies of them, has taken over. If it runs and is to go on, stop this one. Otherwise run `distlog-client bucket take-over` here"
  static let allowWrites: String =
    "if this cluster is a copy, nothing; if it has moved, give it a key that may write"

  let why: String
  let advice: String
  /// The claim under which the committed manifest was written, if the prefix lacks it.
  var lostClaim: String?
}
