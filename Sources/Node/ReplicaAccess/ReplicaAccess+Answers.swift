package import NIOCore

extension ReplicaAccess {
  /// Returns when this server has applied all that it has acknowledged, when its disk fails at that, or after `limit`.
  package func awaitAnswered(within limit: TimeAmount? = nil) async {
    guard case let index = answeredAhead, index > 0 else { return }
    await wait(within: limit) { $0.appliedIndex >= index || $0.hasDiskFault }
  }
}
