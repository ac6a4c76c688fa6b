internal import NIOCore
internal import Synchronization

/// A member's turns, for a program that prints records without copying them.
///
/// A blocked output is no record's fault. So past the processing limit no attempt is counted, and the server ends the session.
package struct GroupTurns: Sendable {
  private let driver: MemberDriver

  package init(_ member: GroupMember) throws(DistlogError) {
    driver = member.driver
    try driver.start(workers: 1)
  }

  /// Waits for the next turn, which `end` must end. Returns nil when the member has left.
  package func next() async throws(DistlogError) -> GroupTurn? {
    let turn: GroupTurn? = try await driver.nextTurn()?.turn
    driver.busySince.store(NIODeadline.now().uptimeNanoseconds, ordering: .relaxed)
    return turn
  }

  /// - Parameter handled: number of the turn's records, from the first on, that are done.
  package func end(_ turn: GroupTurn, handled: Int) {
    driver.busySince.store(.max, ordering: .relaxed)
    driver.send(.turnEnded(turn, GroupTurn.Report(handled: handled)))
  }
}
