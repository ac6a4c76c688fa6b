import ClusterProtocol
import CommitLog
import GRPCWire
import LogState
import Protobuf
import Raft

/// Why a `StreamWrite` has no effect. That need not be an error: see `exists` and `repeated`.
package struct StreamRefusal: Hashable, Sendable {
  /// The numbers are sent to other servers, and must not change.
  package enum Kind: UInt64, Sendable {
    /// The log exists as the request would create it.
    case exists = 1
    /// The log exists with other settings.
    case differs
    case closed
    case otherContentType
    /// The request is in the log already. `number` is the producer's last sequence number.
    case repeated
    /// The producer has the higher epoch `number`.
    case fenced
    /// The producer's next sequence number is `number`.
    case gap
    /// A new epoch does not begin with the sequence number 0.
    case epochStart
    case outOfOrder
  }

  package let kind: Kind
  package let number: UInt64
  /// This and the following describe the log.
  package let end: UInt64
  package let isClosed: Bool
  package let contentType: String
}

/// The rules of the Durable Streams protocol for writes (its sections 5.1 to 5.3).
extension StreamWrite {
  /// The actions in the access rules that the request needs.
  package func actions(hasRecords: Bool) -> [String] {
    if isRead { return ["consume"] }
    return (creates != nil ? ["create"] : closes ? ["configure"] : [])
      + (hasRecords || producer != nil || !order.isEmpty ? ["produce"] : [])
  }

  /// The change that has to be appended with the request's records. It is empty if they change nothing else.
  /// - Parameter end: the offset after the log's last record.
  func change(
    of name: String, endingAt end: UInt64, in logs: LogTable, hasRecords: Bool
  ) throws(LogRefusal) -> LogChange {
    guard let log = logs[name] else {
      guard var settings = creates else { throw .notFound(name) }
      guard LogTable.topic(ofPartition: name) == nil else { throw .partitions(name, .alone) }
      settings.isClosed = closes
      return logs.creation(of: name, settings)
    }
    var (change, settings) = (LogChange(of: log.id), log.settings)
    if isRead {
      change.isRead = settings.idleMs > 0
      return change
    }
    if let (kind, number) = refusal(settings, log.stream, hasRecords: hasRecords) {
      throw .stream(
        StreamRefusal(
          kind: kind, number: number, end: end, isClosed: settings.isClosed,
          contentType: settings.contentType))
    }
    if hasRecords, settings.readOnly > 0 { throw .readOnly(name) }
    if closes, settings.partitions > 0 { throw .partitions(name, .alone) }
    settings.isClosed = closes
    if closes { change.settings = settings }
    change.producer = producer
    change.order = order
    return change
  }

  private func refusal(
    _ settings: LogSettings, _ state: StreamState, hasRecords: Bool
  ) -> (StreamRefusal.Kind, UInt64)? {
    let type = MediaType.essence(of: settings.contentType)
    if let creates {
      let isSame =
        MediaType.essence(of: creates.contentType) == type && closes == settings.isClosed
        && (creates.idleMs, creates.expires) == (settings.idleMs, settings.expires)
      return (isSame ? .exists : .differs, 0)
    }
    // The protocol demands `closed` even for a repeated request. One without a content type is not the protocol's.
    if settings.isClosed, hasRecords, contentType.isEmpty,
      case (.repeated, let last)? = producer.flatMap(state.refusal)
    {
      return (.repeated, last)
    }
    if settings.isClosed {
      guard let producer, state.isClosedByProducer, producer == state.producers.last else {
        return (.closed, 0)
      }
      return (.repeated, producer.sequence)
    }
    if hasRecords, !contentType.isEmpty, contentType != type { return (.otherContentType, 0) }
    // Before the order: a repeated request has an old one.
    if let refusal = producer.flatMap(state.refusal) { return refusal }
    return order.isEmpty || state.order.utf8.lexicographicallyPrecedes(order.utf8)
      ? nil : (.outOfOrder, 0)
  }
}

extension StreamState {
  fileprivate func refusal(of request: StreamProducer) -> (StreamRefusal.Kind, UInt64)? {
    guard let last = producers.last(where: { $0.id == request.id }) else {
      return request.sequence == 0 ? nil : (.gap, 0)
    }
    if request.epoch < last.epoch { return (.fenced, last.epoch) }
    if request.epoch > last.epoch { return request.sequence == 0 ? nil : (.epochStart, 0) }
    if request.sequence <= last.sequence { return (.repeated, last.sequence) }
    return request.sequence - 1 == last.sequence ? nil : (.gap, last.sequence + 1)
  }
}
