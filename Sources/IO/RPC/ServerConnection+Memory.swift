package import GRPCWire
import HTTP2
import Logging
import NIOCore
import TLS

/// Reserves ("leases") the memory that the server uses for a client from its `MemoryBudget`, in large steps.
extension ServerConnection {
  /// Leases are rounded up to a multiple of this size in bytes, or capped at the limit of a connection.
  private static let leaseStep = 16 << 10

  /// Approximate bytes used by an open call and its handler.
  private static let openCallBytes = 2 << 10

  /// Bytes used for this client: unprocessed input, open calls, incomplete requests, reservations, unsent output.
  var heldBytes: Int {
    let bytes = waitingBytes + queuedBytes + reservedBytes
    guard let session else { return bytes }
    return bytes + session.outputCapacity
      + session.streamCount * Self.openCallBytes
  }

  /// Whether the connection may use `more` additional bytes. If its lease is too small, tries to increase the lease.
  func hasCapacity(for more: Int) -> Bool {
    let wanted = heldBytes + more
    return wanted <= leasedBytes || lease(wanted)
  }

  private func lease(_ wanted: Int) -> Bool {
    guard let account else { return true }
    // After a refusal, the connection does not ask again until the next tick, which is at most a second away.
    guard !isRefusedMemory else { return false }
    guard account.isPeer || wanted <= loop.maxHeldBytes else { return false }
    // Leases a quarter more than needed, up to the limit of a connection, so that it rarely has to ask again.
    let bytes = min(Self.wholeSteps(wanted + wanted / 4), max(wanted, loop.maxHeldBytes))
    guard loop.budget.lease(bytes, for: account) else {
      isRefusedMemory = true
      return false
    }
    leasedBytes = bytes
    return true
  }

  /// Registers the connection with the memory budget. Called when the client's identity is known.
  func openAccount() {
    let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
    account = MemoryBudget.Account(
      caller: info.caller, isPeer: isPeer
    ) {
      bound.eventLoop.execute {
        bound.value.closeForMemory(
          "the limit on memory for clients is reached, and this client uses the most")
      }
    }
  }

  /// Adjusts the lease to the memory in use, once a second: returns what is unused, and adds what was used without
  /// asking, such as open calls and small responses.
  func settleLease() {
    isRefusedMemory = false
    let bytes = Self.wholeSteps(heldBytes)
    guard let account, bytes != leasedBytes else { return }
    // Twice the limit, because a buffer can be twice as large as its content.
    guard account.isPeer || bytes <= 2 * loop.maxHeldBytes else {
      return closeForMemory("this connection uses more memory than one connection may")
    }
    leasedBytes = bytes
    loop.budget.count(bytes, for: account)
  }

  private static func wholeSteps(_ bytes: Int) -> Int {
    (bytes + leaseStep - 1) / leaseStep * leaseStep
  }

  /// Returns the whole lease, because the connection has ended.
  func endLease() {
    if let account { loop.budget.count(0, for: account) }
    account = nil
    leasedBytes = 0
  }

  /// Closes the connection at once, with GOAWAY ENHANCE_YOUR_CALM.
  private func closeForMemory(_ reason: String) {
    guard context != nil else { return }
    loop.configuration.logger?.warning(
      "a connection is closed, because it holds too much memory",
      metadata: [
        "reason": "\(reason)",
        "peer": "\(info.remoteAddress)", "caller": "\(info.identity?.holder ?? "")",
        "held": .stringConvertible(heldBytes),
        "limits.memoryBytes": .stringConvertible(loop.budget.limit),
      ])
    session?.terminate(.enhanceYourCalm)
    flush()
    abandon()
  }
}

extension ServerCall {
  /// A message of up to this many bytes is sent even beyond the memory limit, so that clients learn the outcome of
  /// their calls. For server-streaming calls, this is the limit of all buffered messages together.
  private static let alwaysSentBytes = 8 << 10

  /// Whether the memory limit allows the server to buffer a response message of `size` bytes until the client reads it.
  @inline(__always)
  func maySend(_ size: Int) -> Bool {
    let held: Int = if case .serverStreaming = state.shape { bufferedBytes } else { 0 }
    guard held + size > Self.alwaysSentBytes, let owner, isOpen else { return true }
    return owner.hasCapacity(for: size)
  }

  /// Reserves memory that the handler needs for this call, for example on another thread. Not needed for responses.
  /// Returns nil on success. Otherwise nothing is reserved, and the handler must end the call with the returned status.
  /// At the end of the call, what is still reserved is released.
  package func reserveMemory(_ bytes: Int) -> Status? {
    guard isOpen, let owner else { return nil }
    guard owner.hasCapacity(for: bytes) else { return .noMemory(limit: owner.loop.maxHeldBytes) }
    owner.reservedBytes += bytes
    reservedBytes += bytes
    return nil
  }

  /// Reserves memory for a request that the handler keeps. For up to 1 KiB, `openCallBytes` is enough.
  package func reserveMemory(forRequest message: UnsafeRawBufferPointer) -> Status? {
    message.count > 1 << 10 ? reserveMemory(message.count) : nil
  }

  /// Releases `bytes` of the memory that was reserved with `reserveMemory`.
  package func releaseMemory(_ bytes: Int) {
    let bytes = min(bytes, reservedBytes)
    owner?.reservedBytes -= bytes
    reservedBytes -= bytes
  }
}

extension Status {
  /// The status that ends a call whose request or response does not fit into the memory limit.
  static func noMemory(limit: Int) -> Status {
    Status(
      reason: .rateLimited,
      "the server buffers too much data for this client: complete open requests and read responses (limit per connection: \(limit) bytes)",
      metadata: [("limit", "\(limit)")], retryAfter: .seconds(1))
  }
}
