import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension ScheduleDescription {
  /// In UTC, without the fraction of a second.
  var nextTexts: [String] { nextTimes.map { CalendarTime.format($0).prefix(19) + "Z" } }

  func json(withChange: Bool = false) -> JSONObject {
    var object: JSONObject = ["name": name]
    switch timing {
    case .cron(let expression, let zone):
      object.set("cron", expression)
      object.set("zone", zone)
    case .every(let interval): object.set("everySeconds", interval.components.seconds)
    }
    var members = JSONObject()
    for header in headers.sorted(by: <) { members.set(header.key, header.value) }
    object.set("value", base64: value)
    object.set("headers", members)
    object.set("next", nextTimes.map(JSONTime.init))
    object.set("added", added)
    object.set("skipped", skipped)
    object.set("lastOffset", lastOffset)
    object.set("lastIsActive", isLastActive)
    object.set("changed", withChange ? hasChanged : nil)
    return object
  }

  static func table(of schedules: [ScheduleDescription]) -> String {
    var table = Table([
      ("NAME", .left), ("WHEN", .left), ("NEXT", .left), ("ADDED", .right), ("SKIPPED", .right),
      ("LAST JOB", .left),
    ])
    for schedule in schedules {
      let when: String =
        switch schedule.timing {
        case .cron(let expression, let zone): "\(expression) (\(zone))"
        case .every(let interval): "every \(DurationText.exact(interval))"
        }
      let state: String = schedule.isLastActive ? ", waiting or running" : ""
      table.add([
        schedule.name, when, schedule.nextTexts.first ?? "unknown: see `cluster health`",
        DecimalText.grouped(schedule.added), DecimalText.grouped(schedule.skipped),
        schedule.lastOffset.map { "offset \($0)\(state)" } ?? "-",
      ])
    }
    return table.text
  }
}
