/// When a server has accepted a connection.
package struct ConnectionStamp: Equatable, Sendable {
  /// The term in which the server was the leader then; 0 if it was not.
  package let term: UInt64
  /// Higher for each later connection to the same server.
  package let number: UInt64

  package init(term: UInt64 = 0, number: UInt64 = 0) { (self.term, self.number) = (term, number) }
}
