// Only the simulator's own build can turn a mutant on. In all others, the compiler removes each `if Mutant.name.isOn`.
#if DISTLOG_MUTANTS
  extension Mutant {
    /// The mutants that this build can turn on.
    package static var available: [Mutant] { allCases }

    package static var isAnyOn: Bool { RunningMutant.current != nil }

    package var isOn: Bool { RunningMutant.current == self }

    /// Turns `mutant` on for `body` alone, so that tests can run side by side.
    package static func with<Result>(_ mutant: Mutant?, _ body: () -> Result) -> Result {
      mutant == nil ? body() : RunningMutant.$current.withValue(mutant, operation: body)
    }
  }

  /// scripts/check/no-mutants.sh looks for this name.
  enum RunningMutant {
    @TaskLocal static var current: Mutant?
  }
#else
  extension Mutant {
    package static var available: [Mutant] { [] }

    @inlinable @inline(__always) package static var isAnyOn: Bool { false }

    @inlinable @inline(__always) package var isOn: Bool { false }

    package static func with<Result>(_ mutant: Mutant?, _ body: () -> Result) -> Result {
      precondition(mutant == nil, "this build has no mutants")
      return body()
    }
  }
#endif
