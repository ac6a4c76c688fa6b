import AccessControl
import GRPCWire
import Glibc
import LogAPI
import Protobuf
import RPC
import Serving

/// A caller of gRPC methods with its cached rights, so that the rules are not evaluated for every call. Used on one
/// event loop.
final class CallerRights: CallAuthorization {
  /// Nil if the caller is refused, for the reason in `refusal`.
  let caller: Caller?
  private let gate: AccessGate
  /// Whether the caller stays valid as long as the generation stays the same.
  private let isLasting: Bool
  private var decisions: Decisions
  /// Why the caller is refused whatever it calls; nil if it is not.
  private var refusal: Status?
  /// When an expired token was last verified, in seconds since 1970.
  private var expiryCheck: Int64 = 0
  /// The generation in which `isOutdated` last found the caller valid.
  private var identified: Int
  /// For the caller of a connection: the callers that its calls have named in headers.
  lazy var others: HeaderCallers = .init(gate)

  /// The last log for which an action was allowed, and the version of the rules then.
  private var lastAllowed: (log: String, bits: UInt32, generation: Int)?
  /// The same for `permits`, which each guarded write asks beside that.
  private var lastPermitted: (path: String, object: String, generation: Int)?

  /// What the rules say about actions, as one bit each: that of their position in `Action.allCases`.
  private struct Decisions {
    /// Version of rules and keys (`AccessGate.generation`) on which these decisions and `refusal` are based.
    var generation: Int
    var decided: UInt32 = 0
    /// Allowed for some log.
    var allowed: UInt32 = 0
    var allowedForAll: UInt32 = 0
  }

  /// - Parameter caller: identifies the caller by the current rules and keys.
  init(_ gate: AccessGate, _ caller: () -> Result<Caller, Status>) {
    self.gate = gate
    // Read first: if the keys are replaced while a token is verified, it is verified again.
    decisions = Decisions(generation: gate.generation)
    identified = decisions.generation
    switch caller() {
    case .success(let caller):
      self.caller = caller
      isLasting = caller.token == nil
    case .failure(let status):
      self.caller = nil
      isLasting = false
      refusal = status
    }
  }

  /// For a caller that was identified earlier.
  convenience init(_ gate: AccessGate, rechecking caller: Result<Caller, Status>) {
    self.init(gate) { caller.flatMap { gate.recheck($0).map { .failure($0) } ?? caller } }
  }

  var subject: String { caller?.subject ?? "" }

  /// Whether a new call has to identify its client anew, because keys or users have changed.
  var isOutdated: Bool {
    let newest: Int = gate.generation
    guard identified != newest else { return false }
    guard let caller, gate.recheck(caller) == nil else { return true }
    identified = newest
    return false
  }

  /// The status that refuses an action; nil if the caller may perform it on some log. `action`: nil for a method that
  /// every caller may call.
  func refusal(of action: RequiredAction?) -> Status? {
    // Read before the rules are evaluated: if they are replaced in between, the next call evaluates them again.
    let newest = gate.generation
    var decisions = self.decisions
    // This is the usual case, and runs for every call.
    if isLasting, let action, decisions.generation == newest,
      decisions.allowed & action.bits != 0
    {
      return nil
    }
    guard let caller else { return refusal }
    defer { self.decisions = decisions }
    if decisions.generation != newest {
      decisions = Decisions(generation: newest)
      refusal = gate.recheck(caller)
    } else if caller.token != nil, case let now = Int64(time(nil)), expiryCheck != now,
      // A refused token is verified again, too: the clock may have been wrong.
      refusal != nil || caller.notAfter < now
    {
      expiryCheck = now
      refusal = gate.recheck(caller)
    }
    if let refusal { return refusal }
    guard let action else { return nil }
    for one in action.actions where decisions.decided & RequiredAction.bit(of: one) == 0 {
      decisions.decided |= RequiredAction.bit(of: one)
      let reach = gate.reach(caller.subject, one)
      if reach != .none { decisions.allowed |= RequiredAction.bit(of: one) }
      if reach == .all { decisions.allowedForAll |= RequiredAction.bit(of: one) }
    }
    return decisions.allowed & action.bits != 0
      ? nil
      : .aclDenied(subject: subject, action: action.actions[0].rawValue, object: "*")
  }

  /// Whether the rules allow an action for all logs, as of the last call of `refusal(of:)` with it.
  func mayUseAllLogs(for action: RequiredAction) -> Bool {
    decisions.allowedForAll & action.bits != 0
  }

  /// The status that refuses an action on one of these logs; nil if the caller may perform it on all of them.
  func refusal(of action: RequiredAction, on logs: [String]) -> Status? {
    let generation = gate.generation
    for log in logs {
      if let last = lastAllowed, (last.bits, last.generation) == (action.bits, generation),
        last.log.isExactly(log)
      {
        continue
      }
      guard gate.permits(subject, action, on: log) else {
        return .aclDenied(
          subject: subject, action: action.actions[0].rawValue,
          object: String(decoding: log.utf8.prefix(TopicPartition.maxNameBytes), as: UTF8.self))
      }
      lastAllowed = (log, action.bits, generation)
    }
    return nil
  }

  /// Makes the refusal of an action on all objects name one of these. That of invalid credentials stays.
  func narrowing(_ status: Status, of action: RequiredAction, to objects: [String]) -> Status {
    refusal ?? refusal(of: action, on: objects) ?? status
  }

  /// Names the rule that denies the request, if there is one: then no further permission would help.
  func explaining(_ denial: Status) -> Status {
    guard let details = denial.errorInfo()?.metadata, let object = details["object"],
      details["subject"]?.isExactly(subject) == true,
      let action = details["action"].flatMap({ Action(exactly: $0) }),
      case let rules = gate.currentRules,
      let rule = rules.denial(
        subject: subject, action: action, object: action.isAboutCluster ? AccessGate.log : object)
    else { return denial }
    return denial.setting("rule", to: rules.citation(of: rule))
  }

  func permittedObjects(of path: String) -> @Sendable (String) -> Bool {
    let action = LogMethod(path: path).flatMap { RequiredAction(of: $0) }
    return { [gate, subject] log in action.map { gate.permits(subject, $0, on: log) } ?? true }
  }

  func permits(_ path: String, on object: String) -> Bool {
    // Read first: if the rules are replaced meanwhile, the next call evaluates them again.
    let generation: Int = gate.generation
    if let last = lastPermitted, last.generation == generation, last.path == path,
      last.object.isExactly(object)
    {
      return true
    }
    guard permittedObjects(of: path)(object) else { return false }
    lastPermitted = (path, object, generation)
    return true
  }

  func rights(of path: String) -> ObjectRights {
    guard let actions = LogMethod(path: path).flatMap({ RequiredAction(of: $0) })?.actions
    else { return .all }
    let (version, rules, subject) = (UInt64(gate.generation) + 1, gate.currentRules, subject)
    return ObjectRights(version: version) { log in
      actions.contains { rules.allows(subject: subject, action: $0, object: log) }
    } fingerprint: { names, prefixes in
      actions.reduce(0) {
        $0 &+ rules.fingerprint(subject: subject, action: $1, names: names, prefixes: prefixes)
      }
    }
  }

  func laterCheck(of path: String) -> @Sendable (String?) -> Bool {
    let action = LogMethod(path: path).flatMap { RequiredAction(of: $0) }
    return { [gate, caller] log in
      guard let caller, gate.recheck(caller) == nil else { return false }
      return action.map { gate.permits(caller.subject, $0, on: log) } ?? true
    }
  }
}

/// The actions of which a rule must allow one for a method.
struct RequiredAction {
  /// Not empty.
  let actions: [Action]
  /// The bits of these actions.
  let bits: UInt32

  /// By the number of the method.
  private static let all: [RequiredAction?] = LogMethod.allCases.map { RequiredAction(parsing: $0) }

  /// Returns nil if every caller may call the method.
  init?(of method: LogMethod) {
    guard let known = Self.all[method.rawValue] else { return nil }
    self = known
  }

  private init?(parsing method: LogMethod) {
    guard !method.actions.isEmpty else { return nil }
    actions = method.actions.map { name in
      guard let action = Action(exactly: name) else {
        preconditionFailure("\(method.path) needs the unknown action \(name)")
      }
      return action
    }
    bits = actions.reduce(0) { $0 | Self.bit(of: $1) }
  }

  /// 1, shifted by the action's position in `Action.allCases`.
  static func bit(of action: Action) -> UInt32 {
    1 << UInt32(Action.allCases.firstIndex(of: action) ?? 0)
  }
}
