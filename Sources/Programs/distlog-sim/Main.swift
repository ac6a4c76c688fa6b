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
  @Option(
    name: .customLong("seconds"),
    help: "Length of each run in simulated seconds, at least 5 (default: 60, for mutants 20).")
  var length: UInt64?
  @Option(help: "Fault profile: \(Profile.allCases.map(\.rawValue).joined(separator: ", ")).")
  var profile: String?
  @Option(help: "The profile whose faults a profile with clients of its own runs under.")
  var faults: String?
  @Option(
    help:
      "Only these features, and those that the profile always has, separated by commas: \(Feature.allCases.map(\.name).joined(separator: ", "))."
  )
  var features: String?
  @Flag(help: "Skip the seeds that add no profile or feature, and fail unless all are met.")
  var cover: Bool = false
  @Option(help: "Number of runs in parallel.") var jobs = 2
  @Option(help: "Run this mutant (a deliberate bug, see --list-mutants) until it is detected.")
  var mutant: String?
  @Flag(help: "Run all mutants. Each must be detected within --seeds runs.")
  var mutants = false
  @Option(help: "With --mutants: the number of parts into which they are divided.")
  var parts: Int = 1
  @Option(help: "With --mutants: the part to run, from 1.") var part: Int = 1
  @Option(help: "File with the seed that each mutant is tried on first.")
  var mutantSeeds: String = "Tests/Process/simulator/mutant-seeds.txt"
  @Flag(help: "Write the seeds that have detected the mutants to that file.")
  var record: Bool = false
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

  var seconds: UInt64 { length ?? (mutants || mutant != nil ? 20 : 60) }
  private var featureNames: [String]? { features?.split(separator: ",").map(String.init) }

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
    if let faults { try validate(faults: faults) }
    if let name = featureNames?.first(where: { Feature(name: $0) == nil }) {
      throw ValidationError("there is no feature \(name); --help lists them")
    }
    try validateThatFeaturesFit()
    guard part >= 1, part <= parts else { throw ValidationError("--part must be 1 to --parts") }
    if Mutant.available.isEmpty, mutant != nil || mutants || listMutants {
      throw ValidationError(
        "this build has no mutants; build with `make sim`, or with -Xswiftc -DDISTLOG_MUTANTS")
    }
    if let mutant, Mutant(rawValue: mutant) == nil {
      throw ValidationError("there is no mutant \(mutant); --list-mutants lists them")
    }
  }

  private func validate(faults name: String) throws {
    let own: Profile? =
      profile.flatMap(Profile.init) ?? mutant.flatMap(Mutant.init)?.needs.profile
    guard let own, let faults = Profile(rawValue: name), own.mayBorrow(faults) else {
      throw ValidationError("--faults needs a --profile that can run under the faults of \(name)")
    }
  }

  /// A child process gets some of the seeds, which need not have each feature.
  private func validateThatFeaturesFit() throws {
    guard !isChild, !mutants else { return }
    for feature in options(seed).features ?? []
    where !(seed..<seed + seeds).contains(where: { Draws(options($0)).has(feature) }) {
      throw ValidationError(
        "none of these runs can have \(feature.name): it needs another profile, or a further feature"
      )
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
      try testMutants(
        Mutant.allCases.enumerated().filter { $0.offset % parts == part - 1 }.map(\.element))
    } else if traceFrom != nil {
      // Runs in this process and not in a child, so that the trace is printed while the run goes on.
      printLine("\(Case(options(seed)).run(tracing: options(seed)))")
    } else if let mutant = mutant.flatMap(Mutant.init) {
      try testMutants([mutant])
    } else if `repeat` > 1 {
      try compare()
    } else if cover {
      try coverAll()
    } else {
      try search()
    }
  }

  func options(_ seed: UInt64) -> Simulation.Options {
    var options = Simulation.Options(seed: seed)
    options.nodes = nodes ?? options.nodes
    options.duration = seconds * 1_000_000_000
    options.profile = profile.flatMap(Profile.init)
    options.faults = faults.flatMap(Profile.init)
    options.features = featureNames?.compactMap(Feature.init(name:))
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
    if let faults { all += ["--faults", faults] }
    if let features { all += ["--features", features] }
    if let mutant { all += ["--mutant", mutant] }
    if syncLies { all.append("--sync-lies") }
    return all
  }

  /// Runs the plan, or one seed after another.
  private func runAsChild() throws {
    if let plan {
      return try ChildReport.ended(report(try PlanFile.read(plan).options)).print()
    }
    for seed in seed..<seed + seeds {
      try ChildReport.began(seed: seed).print()
      try ChildReport.ended(report(options(seed))).print()
    }
  }

  private func report(_ options: Simulation.Options) -> RunReport {
    let before = clock()
    var simulation = Simulation(options)
    let verdict = simulation.run()
    return RunReport(
      seed: options.seed, text: verdict.description, breach: verdict.breach, kind: verdict.kind,
      traceHash: verdict.traceHash, events: verdict.events, faults: verdict.faults,
      proposed: verdict.proposed, acknowledged: verdict.acknowledged, counts: verdict.allCounts,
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
