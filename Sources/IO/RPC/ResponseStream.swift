/// The responses of a streaming call, for a single reader. Flow control slows the server down to the reader's pace.
///
/// Ends if the call ends with OK, and throws `RPCError` otherwise. Dropping the stream cancels the call.
package struct ResponseStream: AsyncSequence, Sendable {
  package typealias Element = [UInt8]
  package typealias Failure = RPCError

  private let lifetime: CallLifetime

  init(_ mailbox: StreamMailbox) { lifetime = CallLifetime(mailbox) }

  package func makeAsyncIterator() -> Iterator { Iterator(lifetime) }

  package struct Iterator: AsyncIteratorProtocol {
    private let lifetime: CallLifetime
    /// The latest messages from the server. `position` is the index of the next message to return.
    private var batch: [[UInt8]] = []
    private var position = 0

    init(_ lifetime: CallLifetime) { self.lifetime = lifetime }

    package mutating func next() async throws(RPCError) -> [UInt8]? {
      if position == batch.count {
        guard let taken = try await lifetime.mailbox.take() else { return nil }
        batch = taken
        position = 0
      }
      defer { position += 1 }
      return batch[position]
    }

    package mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(RPCError) -> [UInt8]? {
      try await next()
    }
  }
}

/// Cancels a call when the last reference to this object is released.
final class CallLifetime: Sendable {
  let mailbox: StreamMailbox

  init(_ mailbox: StreamMailbox) { self.mailbox = mailbox }

  deinit { mailbox.cancel() }
}
