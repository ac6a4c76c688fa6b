import CommitLog
import GRPCWire
import LogAPI
import Replication
import LogOperations
import NIOCore
import RPC

/// One call of the gRPC method Backup: streams a backup of the log as fast as flow control permits. To save memory,
/// reads the next block of about 1 MiB only when most of the previous one was sent. If the client reads nothing for too
/// long, the call ends.
final class BackupCall: ServerCallHandler, OpenCall {
  /// Maximum data per message, in bytes: less than gRPC clients accept by default (4 MiB).
  private static let messageBytes = 512 << 10
  /// Memory reserved for one block, in bytes. A block has 1 MiB, but its buffer may be twice as large.
  private static let blockBytes = 2 << 20

  private let service: LogServiceCore
  private let loop: ServiceLoop
  private let call: ServerCall
  private var stream: BackupStream?
  private var block: ArraySlice<UInt8> = []
  /// The read in progress on the reader thread; nil if there is none.
  private var read: ReaderThread.Job?
  private var isOver = false
  private var hasBegun = false
  private var backpressure = Backpressure()

  init(_ loop: GRPCLoop, _ call: ServerCall) {
    service = loop.core
    self.loop = loop.operations
    self.call = call
    self.loop.opened(self)
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    switch BackupRequest.decoded(message) {
    case .failure(let status): finish(status)
    case .success(let request):
      guard !request.local else { return open(salvages: true) }
      // A server that is cut off from the others would send the same old state again and again.
      loop.catchUp { [weak self] refusal in
        refusal == nil ? self?.open(salvages: false) : self?.finish(.noLeaderForBackup)
      }
    }
  }

  private func open(salvages: Bool) {
    guard !isOver else { return }
    if let refusal = namedLogsRefusal ?? call.reserveMemory(Self.blockBytes) {
      return finish(refusal)
    }
    read = service.coldReads.run(for: call.subject, on: call.eventLoop) {
      [service] _ in
      Result { () throws(CommitLogError) in try service.openBackup(salvages: salvages) }
    } then: { [weak self] result in
      self?.begin(result)
    }
  }

  private var namedLogsRefusal: Status? {
    service.backupNeedsAllLogs ? call.refusal(on: ["*"]) : nil
  }

  private func begin(_ result: Result<BackupStream, CommitLogError>) {
    guard !isOver else { return }
    read = nil
    switch result {
    case .success(let stream):
      // The first named log may have been created meanwhile.
      if let refusal = namedLogsRefusal { return finish(refusal) }
      self.stream = stream
      pump()
    case .failure(let error): finish(Status(service.failure(of: error)))
    }
  }

  func readyToSend(on call: ServerCall) {
    backpressure.clientHasRead()
    pump()
  }

  private func pump() {
    while !isOver, read == nil, let stream {
      guard backpressure.allows(self, call, messageBytes: Self.messageBytes, loop) else { return }
      guard !block.isEmpty else { return readNext(stream) }
      let data = block.prefix(Self.messageBytes)
      block = block.dropFirst(Self.messageBytes)
      let chunk = BackupChunk(
        data: Array(data), totalBytes: hasBegun ? 0 : stream.estimatedBytes)
      hasBegun = true
      call.send(chunk)
    }
  }

  private func readNext(_ stream: BackupStream) {
    read = service.coldReads.run(for: call.subject, on: call.eventLoop) { attempt in
      Result { () throws(CommitLogError) -> [UInt8]? in
        // A step cannot be repeated, so it must not begin without the bucket.
        guard attempt.reach == .bucket || !stream.needsStore else { throw .needsStore }
        return try stream.next()
      }
    } then: { [weak self] result in
      self?.send(result)
    }
  }

  private func send(_ result: Result<[UInt8]?, CommitLogError>) {
    guard !isOver else { return }
    read = nil
    switch result {
    case .failure(let error): finish(Status(service.failure(of: error)))
    case .success(nil): finish(.ok)
    case .success(let next?):
      block = next[...]
      pump()
    }
  }

  // MARK: - Ending

  func ended(_ reason: CallEnd, on call: ServerCall) { release() }

  func drain() { finish(.stopping) }

  func check(_ now: NIODeadline) {
    backpressure.endIfStalled(call, at: now, after: service.limits.consumerStall, release: release)
    {
      Status(reason: .backupStalled, "the client read nothing for \($0): repeat the backup")
    }
  }

  private func finish(_ status: Status) {
    guard release() else { return }
    call.finish(status)
  }

  @discardableResult
  private func release() -> Bool {
    if isOver { return false }
    isOver = true
    read?.cancel()
    stream = nil
    block = []
    loop.closed(self)
    return true
  }
}
