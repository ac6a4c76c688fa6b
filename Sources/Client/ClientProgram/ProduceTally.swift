package import DistlogClient
import LogAPI
package import Metrics
internal import Synchronization

/// Counts the acknowledged and failed requests of a `produce` run. Updated on the event loop, readable on any thread.
package final class ProduceTally: Sendable {
  package struct Counts: Sendable {
    package var records: UInt64 = 0
    package var bytes: UInt64 = 0
    package var duplicates: UInt64 = 0
    package var firstOffset: UInt64?
    package var lastOffset: UInt64?
    package var latency = LatencyHistogram()
    /// The first request that failed. All requests after it fail, too.
    package var failed: (batch: ProduceBatch, error: DistlogError)?
  }

  private struct State {
    var counts = Counts()
    /// Acknowledgements that `--ack-output` has not printed yet.
    var acknowledgements: [Acknowledgement] = []
  }

  private let state = Mutex(State())
  private let keepsAcknowledgements: Bool

  package init(keepsAcknowledgements: Bool) {
    self.keepsAcknowledgements = keepsAcknowledgements
  }

  package var counts: Counts { state.withLock { $0.counts } }

  package func takeAcknowledgements() -> [Acknowledgement] {
    state.withLock { state in
      let taken = state.acknowledgements
      state.acknowledgements = []
      return taken
    }
  }

  package func completed(
    _ batch: ProduceBatch, _ result: Result<Acknowledgement, DistlogError>, after: Duration
  ) {
    state.withLock { state in
      switch result {
      case .success(let acknowledgement):
        state.counts.records += UInt64(batch.count)
        state.counts.bytes += batch.valueBytes
        if acknowledgement.idsExist { state.counts.duplicates += UInt64(batch.count) }
        if acknowledgement.places.isEmpty {
          state.counts.firstOffset = state.counts.firstOffset ?? acknowledgement.offsets.lowerBound
          state.counts.lastOffset = acknowledgement.offsets.upperBound
        }
        state.counts.latency.record(UInt64(clamping: after.inNanoseconds))
        if keepsAcknowledgements { state.acknowledgements.append(acknowledgement) }
      case .failure(let error):
        // A stream that ends refuses new requests before it reports the pending ones, which may be in the log.
        if batch.firstNumber < state.counts.failed?.batch.firstNumber ?? .max {
          state.counts.failed = (batch, error)
        }
      }
    }
  }
}
