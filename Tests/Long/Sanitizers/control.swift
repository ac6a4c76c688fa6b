// Checks the sanitizers of `make test-tsan` and `make test-asan`: each argument does one thing that
// must, or must not, be reported.

import Glibc
import Synchronization

/// Memory that two threads use, with or without the mutex.
final class Shared: @unchecked Sendable {
  let counter = UnsafeMutablePointer<Int>.allocate(capacity: 1)
  let mutex = Mutex(())
  var array: [Int] = Array(0..<CommandLine.arguments.count)
  var dictionary: [Int: Int] = [0: 1]
  let turn: Atomic<Int> = Atomic(0)

  init() { counter.initialize(to: 0) }
}

func onTwoThreads(once: Bool = false, _ body: @escaping @Sendable () -> Void) {
  var threads = once ? [pthread_t()] : [pthread_t(), pthread_t()]
  for number in threads.indices {
    let box = Unmanaged.passRetained(Box(body)).toOpaque()
    pthread_create(
      &threads[number], nil,
      { box in
        if let box { Unmanaged<Box>.fromOpaque(box).takeRetainedValue().body() }
        return nil
      }, box)
  }
  // Joining a thread would be a synchronisation, and is not what this tests.
  for thread in threads { _ = once ? pthread_detach(thread) : pthread_join(thread, nil) }
}

final class Box: Sendable {
  let body: @Sendable () -> Void
  init(_ body: @escaping @Sendable () -> Void) { self.body = body }
}

/// Returns data from a thread that resumes the task before the task starts to wait.
func resumedEarly() async -> [Int] {
  await withUnsafeContinuation { continuation in
    onTwoThreads(once: true) { continuation.resume(returning: [Int](repeating: 7, count: 100)) }
    // Long enough for the other thread. The sanitizer does not treat a sleep as synchronisation.
    usleep(5_000)
  }
}

/// Runs one after the other on two threads. The sanitizer does not treat relaxed atomics as synchronisation.
func inTurn(_ first: @escaping @Sendable () -> Void, then second: () -> Void) {
  onTwoThreads(once: true) {
    first()
    shared.turn.store(1, ordering: .relaxed)
  }
  while shared.turn.exchange(0, ordering: .relaxed) == 0 { usleep(1_000) }
  second()
}

@inline(never) func look(at values: some Sequence<Int>) { precondition(values.reduce(0, +) >= 0) }

enum Part: CaseIterable { case first, second, third }

@inline(never) func joined(_ parts: [Part: [Int]]) -> [Int] {
  Part.allCases.flatMap { parts[$0] ?? [] }
}

let shared = Shared()
switch CommandLine.arguments.dropFirst().first ?? "" {
case "mutex":
  onTwoThreads {
    for _ in 0..<200_000 { shared.mutex.withLock { _ in shared.counter.pointee += 1 } }
  }
case "race":
  onTwoThreads { for _ in 0..<1_000 { shared.counter.pointee += 1 } }
case "continuation":
  for _ in 0..<50 { shared.counter.pointee += await resumedEarly().reduce(0, +) }
case "array-copy":
  inTurn(
    { look(at: shared.mutex.withLock { _ in shared.array }) },
    then: { shared.mutex.withLock { _ in shared.array.append(1) } })
case "dictionary-copy":
  inTurn(
    { look(at: shared.mutex.withLock { _ in shared.dictionary }.values) },
    then: { shared.mutex.withLock { _ in shared.dictionary[1] = 1 } })
case "empty-array":
  inTurn({ look(at: joined([:])) }, then: { look(at: joined([.third: shared.array])) })
case "array-read-write":
  inTurn({ look(at: shared.array) }, then: { shared.array.append(1) })
case "array-write-read":
  inTurn({ shared.array[0] = 1 }, then: { look(at: shared.array) })
case "dictionary-read-write":
  inTurn({ look(at: shared.dictionary.values) }, then: { shared.dictionary[1] = 1 })
case "dictionary-write-read":
  inTurn({ shared.dictionary[0] = 2 }, then: { look(at: shared.dictionary.values) })
case "overflow":
  let bytes = UnsafeMutableRawPointer.allocate(byteCount: 16, alignment: 16)
  print(bytes.load(fromByteOffset: CommandLine.arguments.count + 15, as: UInt8.self))
default:
  print("usage: control CASE, one of those in control.swift")
  exit(2)
}
print("counter: \(shared.counter.pointee)")
