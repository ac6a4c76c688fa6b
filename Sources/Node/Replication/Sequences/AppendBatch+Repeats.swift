import LogState

extension AppendBatch {
  /// Refuses the batches of Kafka's producers, except for repeats: their clients would report stored records as not stored.
  func refuse(_ failure: LogFailure, butRepeatsIn states: ReplicaStates) {
    placeEach { request, condition, subject, _ in
      guard let stamp = condition?.producer else { return .refused(failure) }
      func repeated(in state: ReplicatedState) -> Placement? {
        guard let log = log(of: request).map({ state.logs[$0]?.id }) ?? 0 else { return nil }
        let producer = state.sequences[.init(log: log, producer: stamp.id, subject: subject)]
        switch producer.validate(stamp, count: UInt64(request.count)) {
        case .duplicate(let offset): return .duplicate(firstOffset: offset)
        case .refuse(.tooOld): return .refused(.producer(.tooOld))
        case .append, .refuse: return nil
        }
      }
      if let committed = repeated(in: states.applied) { return committed }
      return .refused(
        repeated(in: states.latest) == nil
          ? failure : .outcomeUnknown(reason: "an earlier attempt is not committed yet"))
    }
  }
}
