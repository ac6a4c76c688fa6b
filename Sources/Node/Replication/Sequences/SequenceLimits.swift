/// How many Kafka producers are remembered, and for how long. A producer counts once for each log. The leader's values decide.
package struct SequenceLimits: Sendable {
  package var producers = 500_000
  package var producersOfSubject = 300_000
  /// The table is also full with so many `checkpointBytes`. Only subjects of more than 100 bytes get there.
  package var bytes: Int = 128 << 20
  /// Beyond so many, idle producers are forgotten after `window`. So only active ones take more memory.
  package var idleProducers: Int = 100_000
  /// How long a producer is remembered after its last batch even if new ones have to wait, in nanoseconds.
  package var window: UInt64 = 15 * 60 * 1_000_000_000
  /// The same while the table is small.
  package var lifetime: UInt64 = 7 * 24 * 3_600 * 1_000_000_000

  /// How many idle items a new one may remove. More than one, so that a table shrinks after a burst.
  package static let forgottenAtOnce: Int = 8

  package init() {}

  private var step: UInt64 { max(1, window / 15) }

  /// Rounded up, so that few batches change the order of the idle producers.
  func idleFrom(after time: UInt64) -> UInt64 { (time / step + 1) &* step }

  /// The first time that is rounded up to `idleFrom`.
  func earliestTime(of idleFrom: UInt64) -> UInt64 { idleFrom - min(idleFrom, step) }
}
