import NIOCore

/// Cuts a connection's plaintext into requests, each of which follows its size in four bytes.
struct FrameQueue {
  /// A stated size gets at most this much memory before its bytes arrive. The memory then grows fourfold.
  private static let firstBytes = 256 << 10
  /// Memory for a queued frame besides its bytes.
  private static let overheadBytes = 48

  /// When the incomplete frame began; nil if there is none.
  private(set) var incompleteSince: NIODeadline?
  private let memory: ConnectionMemory
  private var frames = CircularBuffer<[UInt8]>()
  private var size = 0
  private var sizeBytesRead = 0
  private var body: [UInt8] = []
  private var bodyCapacity = 0

  init(_ memory: ConnectionMemory) { self.memory = memory }

  var first: [UInt8]? { frames.first }

  mutating func removeFirst() { memory.count(-frames.removeFirst().count - Self.overheadBytes) }

  /// - Parameter isTrusted: whether the client may send large requests.
  mutating func append(_ bytes: UnsafeRawBufferPointer, isTrusted: () -> Bool) throws(CloseReason) {
    var position = 0
    while position < bytes.count {
      if sizeBytesRead < 4 {
        size = size << 8 | Int(bytes[position])
        (position, sizeBytesRead) = (position + 1, sizeBytesRead + 1)
        guard sizeBytesRead == 4 else { continue }
        try checkSize(isTrusted)
      }
      let count = min(size - body.count, bytes.count - position)
      try grow(to: body.count + count)
      body.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[position..<position + count]))
      position += count
      if size > PortLimits.otherRequestBytes, body.prefix(2).contains(where: { $0 != 0 }) {
        throw CloseReason(
          .tooLarge,
          "a request other than Produce has \(size) bytes; the limit is \(PortLimits.otherRequestBytes)"
        )
      }
      guard body.count == size else { break }
      memory.count(Self.overheadBytes)
      frames.append(exchange(&body, with: []))
      (size, sizeBytesRead, bodyCapacity, incompleteSince) = (0, 0, 0, nil)
    }
    if sizeBytesRead > 0, incompleteSince == nil { incompleteSince = .now() }
  }

  /// The time in which the server did not read is not the client's.
  mutating func restartClock() { incompleteSince = incompleteSince.map { _ in .now() } }

  private func checkSize(_ isTrusted: () -> Bool) throws(CloseReason) {
    guard size > PortLimits.unauthenticatedRequestBytes else { return }
    // The start of a TLS handshake record.
    if size >> 16 == 0x1603 {
      throw CloseReason(.tls, "the client speaks TLS, but kafka.tls is off")
    }
    guard size <= PortLimits.requestBytes else {
      throw CloseReason(
        .tooLarge, "a request has \(size) bytes; the limit is \(PortLimits.requestBytes)")
    }
    guard isTrusted() else {
      throw CloseReason(
        .tooLarge,
        "a request has \(size) bytes; the limit before authentication is \(PortLimits.unauthenticatedRequestBytes)"
      )
    }
  }

  private mutating func grow(to needed: Int) throws(CloseReason) {
    guard needed > bodyCapacity else { return }
    let capacity = min(size, max(needed, Self.firstBytes, 4 * bodyCapacity))
    guard memory.reserve(capacity - bodyCapacity) else { throw .outOfMemory }
    body.reserveCapacity(capacity)
    bodyCapacity = capacity
  }
}
