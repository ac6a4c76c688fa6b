import ClusterProtocol
import LogOperations
import LogState

extension SubjectRules {
  /// Whether records of `log` may be copied to a group's dead-letter log. Whoever has named that log must be allowed to
  /// read them: otherwise the failure of another subject's handler would hand them over.
  func permitsLetters(from log: String, in group: ConsumerGroup) -> Bool {
    let settings: GroupSettings = group.settings
    guard settings.deadLetterSubject.isEmpty else {
      let subject: String = settings.deadLetterSubject
      // A subject that was retired must not block the group.
      return permits(subject, "consume", log)
        || !permits(subject, "consume", nil) && !permits(subject, "group", group.name)
    }
    // It was named before feature level 7, by anyone, who may since have lost the rights for that.
    return !subjects().contains { subject in
      permits(subject, "consume", settings.deadLetterLog) && !permits(subject, "consume", log)
    }
  }
}
