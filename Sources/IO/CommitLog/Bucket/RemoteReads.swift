import Glibc

/// Keeps a thread from waiting for the bucket.
package enum RemoteReads {
  /// Points to the flag of the thread's innermost `refusing`.
  private static let key: pthread_key_t = {
    var key: pthread_key_t = 0
    let code: Int32 = pthread_key_create(&key, nil)
    precondition(code == 0, "cannot create a thread-local variable: \(errorText(code))")
    return key
  }()

  /// Runs `body`, whose reads throw `needsStore` instead of waiting. Only the innermost call reports that.
  package static func refusing<Value, Failure: Error>(_ body: () throws(Failure) -> Value)
    throws(Failure) -> (value: Value, wasRefused: Bool)
  {
    let flag: UnsafeMutablePointer<Bool> = .allocate(capacity: 1)
    let outer: UnsafeMutableRawPointer? = pthread_getspecific(key)
    flag.initialize(to: false)
    pthread_setspecific(key, flag)
    defer {
      pthread_setspecific(key, outer)
      flag.deallocate()
    }
    let value: Value = try body()
    return (value, flag.pointee)
  }

  static var mayWait: Bool { pthread_getspecific(key) == nil }

  static func checkMayWait() throws(CommitLogError) {
    guard let flag = pthread_getspecific(key) else { return }
    flag.assumingMemoryBound(to: Bool.self).pointee = true
    throw .needsStore
  }
}
