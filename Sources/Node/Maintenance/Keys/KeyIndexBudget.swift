import Synchronization

/// The memory of a server's `KeyIndex`es. Any thread may use it.
///
/// Passes have a quarter of their own, so previews of compaction cannot starve them.
package final class KeyIndexBudget: Sendable {
  final class Share: Sendable {
    private let limit: Int
    private let used: Atomic<Int> = Atomic(0)

    fileprivate init(limit: Int) { self.limit = limit }

    func reserve(_ bytes: Int) -> Bool {
      guard used.add(bytes, ordering: .relaxed).newValue > limit else { return true }
      release(bytes)
      return false
    }

    func release(_ bytes: Int) { used.subtract(bytes, ordering: .relaxed) }
  }

  /// The setting `limits.keyIndexBytes`.
  package let limit: Int
  private let secret: (UInt64, UInt64)
  private let ofPreviews: Share
  let ofPasses: Share

  package init(_ settings: CompactionSettings) {
    limit = settings.keyIndexBytes
    secret = settings.hashKey
    ofPreviews = Share(limit: settings.keyIndexBytes / 4 * 3)
    ofPasses = Share(limit: max(settings.keyIndexBytes / 4, KeyTable([]).bytes))
  }

  package func newIndex(forPass: Bool) -> KeyIndex {
    KeyIndex(forPass ? ofPasses : ofPreviews, secret: secret)
  }
}
