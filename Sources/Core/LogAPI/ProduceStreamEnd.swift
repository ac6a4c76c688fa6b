package import GRPCWire
import Protobuf

/// Tells a ProduceStream client whether its requests without a response were written. They may have been, unless the
/// `ErrorInfo` of the final status has `unanswered: not_written` in its metadata.
extension Status {
  private static let notWritten = (key: "unanswered", value: "not_written")

  /// Whether it is certain that none of the requests without a response was written to the log.
  package var unansweredNotWritten: Bool {
    errorInfo()?.metadata[Self.notWritten.key] == Self.notWritten.value
  }

  /// This status with `unanswered: not_written` in its `ErrorInfo`. Without an `ErrorInfo`, or with the reason
  /// OUTCOME_UNKNOWN or SEQUENCE_TOO_OLD, the status is returned unchanged.
  package var markingUnansweredNotWritten: Status { markingUnanswered(Self.notWritten.value) }

  /// This status as the end of a call that has written none of its unanswered requests.
  ///
  /// If the server no longer knows the producer's requests, an earlier call may have written them. The Swift client keeps
  /// track of that itself, and up to 1.0 it gets a new producer id only after `not_written`.
  package func endingProduceStream(of userAgent: String?) -> Status {
    let isForgotten = [.producerUnknown, .producerFenced].contains(ErrorReason(errorInfo()?.reason))
    return isForgotten && userAgent != "distlog-swift"
      ? markingUnanswered("not_written_by_this_call") : markingUnansweredNotWritten
  }

  private func markingUnanswered(_ value: String) -> Status {
    [.outcomeUnknown, .sequenceTooOld].contains(ErrorReason(errorInfo()?.reason))
      ? self : setting(Self.notWritten.key, to: value)
  }

  /// This status with another entry in the metadata of its reason, if it has one.
  package func setting(_ key: String, to value: String) -> Status {
    guard var info = errorInfo(), var all = try? StatusDetails(serialized: details),
      let place = all.details.firstIndex(where: { $0.isA(ErrorInfo.self) })
    else { return self }
    info.metadata[key] = value
    all.details[place] = AnyMessage(packing: info)
    return Status(code, message, details: all.serialized())
  }
}
