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

  /// Lets more records of a turn be committed, and begins the processing limit anew.
  ///
  /// - Parameter handled: the numbers of the records that are done since the turn's last report.
  package func report(_ turn: GroupTurn, handled: Range<Int>) {
    guard !handled.isEmpty else { return }
    driver.busySince.store(NIODeadline.now().uptimeNanoseconds, ordering: .relaxed)
    let report: GroupTurn.Report = GroupTurn.Report(
      handled: handled.upperBound, reported: handled.lowerBound, keepsAllSlots: true)
    driver.send(.turnEnded(turn, report))
  }

  /// - Parameter handled: as for `report`.
  package func end(_ turn: GroupTurn, handled: Range<Int>) {
    driver.busySince.store(.max, ordering: .relaxed)
    driver.send(
      .turnEnded(turn, GroupTurn.Report(handled: handled.upperBound, reported: handled.lowerBound)))
  }
}
