package import CommitLog
import Synchronization

/// Counts a server's requests to its bucket, and notices when it cannot read. Any thread.
package final class MeteredStore: ObjectStore, Sendable {
  package enum Operation: String, CaseIterable, Sendable { case put, get, list, delete }

  package struct Counts: Sendable {
    package fileprivate(set) var requests: [Operation: UInt64] = [:]
    package fileprivate(set) var failures: [Operation: UInt64] = [:]
    package fileprivate(set) var sentBytes: UInt64 = 0
    package fileprivate(set) var receivedBytes: UInt64 = 0
    /// The last GET that failed, until the store answers one for that object. It may deny only some, such as archived ones.
    fileprivate(set) var failedRead: (object: String, error: ObjectStoreError)?
  }

  package let url: String
  /// Fails the running and all later requests.
  let cancel: @Sendable () -> Void
  private let store: any ObjectStore
  private let state: Mutex<Counts> = Mutex(Counts())

  package init(_ store: any ObjectStore, url: String, cancel: @escaping @Sendable () -> Void) {
    self.store = store
    self.url = url
    self.cancel = cancel
  }

  package var counts: Counts { state.withLock { $0 } }
  package var keepsVersions: Bool { store.keepsVersions }

  package func put(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError) {
    try count(.put, name) { () throws(ObjectStoreError) in try store.put(name, bytes) }
    state.withLock { $0.sentBytes += UInt64(bytes.count) }
  }

  package func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    let bytes: [UInt8] = try count(.get, name) { () throws(ObjectStoreError) in
      try store.get(name, range: range)
    }
    state.withLock { $0.receivedBytes += UInt64(bytes.count) }
    return bytes
  }

  package func list(_ prefix: String, after: String?) throws(ObjectStoreError) -> ObjectList {
    try count(.list, prefix) { () throws(ObjectStoreError) in try store.list(prefix, after: after) }
  }

  package func delete(_ name: String) throws(ObjectStoreError) {
    try count(.delete, name) { () throws(ObjectStoreError) in try store.delete(name) }
  }

  package func verifiesUploads() throws(ObjectStoreError) -> Bool { try store.verifiesUploads() }

  private func count<Value>(
    _ operation: Operation, _ name: String, _ request: () throws(ObjectStoreError) -> Value
  ) throws(ObjectStoreError) -> Value {
    do throws(ObjectStoreError) {
      let value: Value = try request()
      note(operation, name, failure: nil)
      return value
    } catch {
      note(operation, name, failure: error.kind == .missing || error.kind == .exists ? nil : error)
      throw error
    }
  }

  private func note(_ operation: Operation, _ name: String, failure: ObjectStoreError?) {
    state.withLock { counts in
      counts.requests[operation, default: 0] += 1
      if failure != nil { counts.failures[operation, default: 0] += 1 }
      guard operation == .get, failure != nil || counts.failedRead?.object == name else { return }
      counts.failedRead = failure.map { (object: name, error: $0) }
    }
  }
}
