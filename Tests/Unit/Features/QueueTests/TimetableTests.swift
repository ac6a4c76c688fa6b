import ClusterProtocol
import Testing

@testable import QueueCoordinator

@Suite struct TimetableTests {
  private static let hour: UInt64 = 3_600

  /// The nights and weekends of these schedules are longer gaps than the one that the clock leaves.
  @Test(arguments: 1...21 as ClosedRange<UInt64>)
  func `a clock that was five hours ahead uses up no time in between`(days: UInt64) {
    let quarter = Self.hour / 4
    let present = days * 24 * Self.hour + 10 * Self.hour
    let past = stride(from: 0, through: present, by: Int(quarter)).filter {
      (9..<18).contains($0 / Self.hour % 24) && $0 / (24 * Self.hour) % 7 < 5 || $0 == present
    }
    var schedule = QueueSchedule()
    for time in past + (20..<28).map({ present + $0 * quarter }) {
      schedule.used = Timetable.adding(time, toUsedOf: schedule)
    }
    let ranges = stride(from: 0, to: schedule.used.count, by: 2).map {
      schedule.used[$0]...schedule.used[$0 + 1]
    }
    #expect(past.allSatisfy { time in ranges.contains { $0.contains(time) } })
    #expect(!ranges.contains { $0.overlaps(present + quarter..<present + 20 * quarter) })
  }
}
