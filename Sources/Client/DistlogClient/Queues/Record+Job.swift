internal import JSON
internal import Jobs
internal import LogAPI

extension Record {
  /// Returns this record as a job for a queue. Write it in any way: alone, with a `Producer`, atomically, or as an output.
  ///
  /// ```swift
  /// try await client.produce([Record(body).asJob(id: "welcome-17", delay: .seconds(600))], to: "emails")
  /// ```
  ///
  /// If the log is no queue, the write fails with the reason NOT_A_QUEUE, and nothing is written. A plain record in a queue is
  /// a job, too. A write to a queue that has reached its limit fails with the reason QUEUE_FULL.
  ///
  /// - Parameters:
  ///   - id: 1 to 256 bytes. The queue acknowledges the job and drops it if an earlier one with this id is unfinished, or has
  ///     ended within `QueueOptions.idWindow`. nil keeps the id in the record's headers.
  ///   - delay: counts from the write; one below zero counts as zero. nil keeps the delay or time in the record's headers.
  public func asJob(id: String? = nil, delay: Duration? = nil) -> Record {
    asJob(JobFields(id: id, due: delay.map { .after($0) }))
  }

  /// Like `asJob(id:delay:)`, for a job that is due at a time, in nanoseconds since 1970. The servers' clocks decide.
  public func asJob(id: String? = nil, at time: UInt64) -> Record {
    asJob(JobFields(id: id, due: .at(time)))
  }

  /// The text of the header `distlog-id`; nil if the record has none.
  public var jobID: String? {
    headers.first { $0.name.lowercased() == JobHeaders.idName }
      .map { String(decoding: $0.value, as: UTF8.self) }
  }

  package func asJob(_ fields: JobFields) -> Record {
    let replaced: [String] =
      (fields.id == nil ? [] : [JobHeaders.idName])
      + (fields.due == nil ? [] : [JobHeaders.delayName, JobHeaders.atName])
    var job: Record = self
    job.headers = headers.filter { !replaced.contains($0.name.lowercased()) } + fields.headers
    job.needsQueue = true
    return job
  }
}

/// What a producer says about a job.
package struct JobFields: Equatable, Sendable {
  package enum Due: Equatable, Sendable {
    case after(Duration)
    /// In nanoseconds since 1970.
    case at(UInt64)
  }

  package var id: String?
  package var due: Due?

  package init(id: String? = nil, due: Due? = nil) { (self.id, self.due) = (id, due) }

  package var isEmpty: Bool { id == nil && due == nil }

  package var headers: [Record.Header] {
    var texts: [(name: String, value: String)] = id.map { [(JobHeaders.idName, $0)] } ?? []
    switch due {
    case nil: break
    case .at(let time)?: texts.append((JobHeaders.atName, CalendarTime.format(time)))
    case .after(let delay)?: texts.append((JobHeaders.delayName, JobTimeParser.header(for: delay)))
    }
    return texts.map { Record.Header(name: $0.name, value: Array($0.value.utf8)) }
  }
}
