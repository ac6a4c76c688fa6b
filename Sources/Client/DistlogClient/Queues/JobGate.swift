/// Keeps a worker from taking jobs while its handler cannot do them. The worker gives back the jobs that it has not begun.
package protocol JobGate: Sendable {
  var isOpen: Bool { get }

  /// Waits until the gate is open, or until the caller alone may take a job. Returns true for the latter; `endTrial` must follow.
  func beginTrial() async -> Bool
  func endTrial()
}
