import ArgumentParser
import Foundation
import Mutants
import Raft
import Simulator

/// The simulator's command line.
@main struct DistlogSim: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "distlog-sim",
    abstract: "Run simulated clusters with random faults, and check every step.",
    discussion: """
      The same seed gives the same run and the same trace hash. Exit code 0: no run failed, or with --mutant and --mutants: \
      every mutant was detected. Exit code 10: a run failed or had too few requests or no faults, or a mutant was not detected.
      """)

  @Option(help: "The first seed.") var seed: UInt64 = 1
  @Option(help: "Number of seeds.") var seeds: UInt64 = 1
  @Option(help: "Number of voters, 3 or 5 (default: depends on the seed).") var nodes: Int?
  @Option(help: "Length of each run in simulated seconds, at least 5.") var seconds: UInt64 = 60
  @Option(help: "Fault profile: \(Profile.allCases.map(\.rawValue).joined(separator: ", ")).")
  var profile: String?
  @Option(help: "Number of runs in parallel.") var jobs = 2
  @Option(help: "Run this mutant (a deliberate bug, see --list-mutants) until it is detected.")
  var mutant: String?
  @Flag(help: "Run all mutants. Each must be detected within --seeds runs.")
  var mutants = false
  /// Set in the child processes that this program starts.
  @Flag(help: .private) var isChild = false
  @Flag(help: "List the mutants.") var listMutants = false
  @Flag(help: "Make fdatasync do nothing. A run must detect this.") var syncLies = false
  @Option(help: "Run only the first seed. Print messages and faults from this simulated second on.")
  var traceFrom: Double?
  @Option(help: "File of a failed run to repeat (see --plans).") var plan: String?
  @Flag(
    inversion: .prefixedNo, help: "Find the faults that make a run fail, and write them to a file."
  )
  var shrink = true
  @Option(help: "Folder for the files of failed runs.") var plans = ".build/plans"
  @Option(help: "Run the first seed this many times, and compare the trace hashes.")
  var `repeat` = 1

  func validate() throws {
    guard seeds >= 1, jobs >= 1, seconds >= 5, `repeat` >= 1 else {
      throw ValidationError(
        "--seeds, --jobs and --repeat must be at least 1, --seconds at least 5")
    }
    guard nodes == nil || nodes == 3 || nodes == 5 else {
      throw ValidationError("--nodes must be 3 or 5")
    }
    if let profile, Profile(rawValue: profile) == nil {
      throw ValidationError("there is no profile \(profile); --help lists them")
    }
    if Mutant.available.isEmpty, mutant != nil || mutants || listMutants {
      throw ValidationError(
        "this build has no mutants; build with `make sim`, or with -Xswiftc -DDISTLOG_MUTANTS")
    }
    if let mutant, Mutant(rawValue: mutant) == nil {
      throw ValidationError("there is no mutant \(mutant); --list-mutants lists them")
    }
  }

  func run() throws {
    if listMutants {
      for mutant in Mutant.allCases { printLine(mutant.rawValue) }
    } else if isChild {
      try runAsChild()
    } else if let plan {
      try replay(plan)
    } else if mutants {
      try testMutants(Mutant.allCases)
    } else if traceFrom != nil {
      // Runs in this process and not in a child, so that the trace is printed while the run goes on.
      printLine("\(Case(options(seed)).run(tracing: options(seed)))")
    } else if let mutant = mutant.flatMap(Mutant.init) {
      try testMutants([mutant])
    } else if `repeat` > 1 {
      try compare()
    } else {
      try search()
    }
  }

  func options(_ seed: UInt64) -> Simulation.Options {
    var options = Simulation.Options(seed: seed)
    options.nodes = nodes ?? (seed % 2 == 0 ? 3 : 5)
    options.duration = seconds * 1_000_000_000
    options.profile = profile.flatMap(Profile.init)
    options.mutant = mutant.flatMap(Mutant.init)
    options.ignoresSync = syncLies
    if let traceFrom {
      options.traceFrom = UInt64(traceFrom * 1_000_000_000)
      options.trace = { printLine($0) }
    }
    return options
  }

  /// The options of this process that its child processes need, too.
  var arguments: [String] {
    var all = ["--seconds", "\(seconds)"]
    if let nodes { all += ["--nodes", "\(nodes)"] }
    if let profile { all += ["--profile", profile] }
    if let mutant { all += ["--mutant", mutant] }
    if syncLies { all.append("--sync-lies") }
    return all
  }

  /// Runs the plan, or one seed after another. With a mutant (a deliberate bug), stops when a run detects it.
  private func runAsChild() throws {
    if let plan {
      return try ChildReport.ended(report(try PlanFile.read(plan).options)).print()
    }
    for seed in seed..<seed + seeds {
      try ChildReport.began(seed: seed).print()
      let report = report(options(seed))
      try ChildReport.ended(report).print()
      if report.breach != nil, mutant != nil { return }
    }
  }

  private func report(_ options: Simulation.Options) -> RunReport {
    let before = clock()
    var simulation = Simulation(options)
    let verdict = simulation.run()
    return RunReport(
      seed: options.seed, text: verdict.description, breach: verdict.breach, kind: verdict.kind,
      traceHash: verdict.traceHash, events: verdict.events, faults: verdict.faults,
      proposed: verdict.proposed, acknowledged: verdict.acknowledged, changes: verdict.changes,
      trims: verdict.trims, snapshots: verdict.snapshots, packed: verdict.packed,
      fetches: verdict.fetches,
      cpuSeconds: Double(clock() - before) / Double(CLOCKS_PER_SEC))
  }

  private func replay(_ path: String) throws {
    let verdict = try PlanFile.read(path).run(tracing: options(seed))
    printLine("\(verdict)")
    if verdict.breach != nil { throw ExitCode(10) }
  }
}

extension Case {
  /// Runs the case with the trace settings of `options`.
  func run(tracing options: Simulation.Options) -> Simulation.Verdict {
    var own = self.options
    own.trace = options.trace
    own.traceFrom = options.traceFrom
    var simulation = Simulation(own)
    return simulation.run()
  }
}
