/// Reports the outcomes of a batch's requests to their callers.
extension AppendBatch {
  /// Number of requests that are answered before a caller is asked again whether there is time, which reads the clock.
  private static let requestsPerCheck: Int = 16

  /// Why the request at this position is not acknowledged; nil if it is.
  package func failure(of request: Int) -> LogFailure? {
    guard case .refused(let failure)? = runs.first(where: { $0.range.contains(request) })?.outcome
    else { return refusals.first { $0.request == request }?.failure }
    return requests[request].isDuplicate ? nil : failure
  }

  /// Answers each call's requests in turn. Those that were not rejected are committed in `term`. Must run on the thread
  /// that filled the batch.
  ///
  /// - Parameter done: called when all requests are answered. The batch must not be reused earlier.
  package func answer(term: UInt64, then done: @escaping () -> Void = {}) {
    guard let rest = answerAtOnce(term: term) else { return done() }
    answerFairly(rest, term: term, then: done)
  }

  /// The first step of `answer`. Returns the runs that have to wait for their turn; nil if all are answered.
  package func answerAtOnce(term: UInt64) -> Range<Int>? {
    requests.withUnsafeBufferPointer { (all: UnsafeBufferPointer<Request>) -> Range<Int>? in
      var nextCheck: Int = 0
      for number in runs.indices {
        // A call with earlier requests is always asked, because their answers may be queued.
        if isOrdered || runs[number].range.upperBound > nextCheck {
          guard runs[number].caller.mayRunNow else { return number..<runs.count }
          nextCheck = runs[number].range.lowerBound + Self.requestsPerCheck
        }
        answer(number, all, term)
      }
      return nil
    }
  }

  /// The second step, for the result of `answerAtOnce`.
  package func answerFairly(_ rest: Range<Int>, term: UInt64, then done: @escaping () -> Void) {
    var unanswered: Int = rest.count
    for number in rest {
      runs[number].caller.runFairly { [self] in
        requests.withUnsafeBufferPointer { self.answer(number, $0, term) }
        unanswered -= 1
        if unanswered == 0 { done() }
      }
    }
  }

  @inline(__always)
  private func answer(_ number: Int, _ all: UnsafeBufferPointer<Request>, _ term: UInt64) {
    switch runs[number].outcome {
    case .open: preconditionFailure("a request was neither written nor rejected")
    case .placed, .committed:
      if let first = runs[number].firstRefusal {
        return answerOneByOne(runs[number], all, first, term)
      }
      runs[number].caller.committed(
        UnsafeBufferPointer(rebasing: all[runs[number].range]), term: term)
    case .refused(let failure): answerRefused(runs[number], all, failure, term)
    }
  }

  private func answerRefused(
    _ run: Run, _ all: UnsafeBufferPointer<Request>, _ failure: LogFailure, _ term: UInt64
  ) {
    for index in run.range {
      if all[index].isDuplicate {
        run.caller.committed(UnsafeBufferPointer(rebasing: all[index...index]), term: term)
      } else {
        run.caller.failed(all[index], failure)
      }
    }
  }

  private func answerOneByOne(
    _ run: Run, _ all: UnsafeBufferPointer<Request>, _ firstRefusal: Int, _ term: UInt64
  ) {
    var next = firstRefusal
    for index in run.range {
      if next < refusals.count, refusals[next].request == index {
        run.caller.failed(all[index], refusals[next].failure)
        next += 1
      } else {
        run.caller.committed(UnsafeBufferPointer(rebasing: all[index...index]), term: term)
      }
    }
  }
}
