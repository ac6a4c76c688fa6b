import KafkaWire

/// The requests about groups and their offsets.
enum GroupHandlers {
  static func add(to routes: inout KafkaRoutes) {
    routes.add(MemberRequests.join)
    routes.add(MemberRequests.sync)
    routes.add(MemberRequests.heartbeat)
    routes.add(MemberRequests.leave)
    routes.add(ConsumerHeartbeat.answer)
    routes.add(ConsumerGroupListing.describe)
    routes.add(OffsetRequests.commit)
    routes.add(OffsetRequests.commitInTransaction)
    routes.add(OffsetFetch.answer)
    routes.add(OffsetRequests.delete)
    routes.add(GroupAdministration.describe)
    routes.add(GroupAdministration.list)
    routes.add(GroupAdministration.delete)
  }
}
