import GRPCWire

/// Counts incomplete requests against the memory limit: a client may open many streams and never finish one.
extension ServerCall {
  /// Updates `queuedBytes` after input was buffered. Ends the call if the connection then exceeds its memory limit.
  func countQueued() {
    let incomplete = state.takesInput ? deframer.bufferedBytes + (heldMessage?.bytes.count ?? 0) : 0
    let now = incomplete + (backlog?.bytes ?? 0) + (postponed?.bytes ?? 0)
    guard let owner, now != queuedBytes else { return }
    let growth = now - queuedBytes
    owner.queuedBytes += growth
    queuedBytes = now
    if growth > 0, !owner.hasCapacity(for: 0) {
      fail(state.broke(.noMemory(limit: owner.loop.maxHeldBytes)))
    }
  }

  /// Frees the request's buffers before the stream ends, because the client may take long to read the response.
  func dropQueued() {
    owner?.queuedBytes -= queuedBytes
    queuedBytes = 0
    deframer = MessageDeframer()
    heldMessage = nil
    if case .job(let job)? = backlog.take()?.wait { job.cancel() }
  }
}
