import GroupOperations
import LocalServer
import LogOperations

func groupFeatures(_ group: LocalGroup) -> [any ServerFeature] {
  [GroupFeature(group, LimitReports { _, _ in }) { _, _ in true }]
}
