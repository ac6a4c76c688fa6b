package import LogAPI

/// The properties of `LogOptions` and `LogDescription` that stand for a `LogSetting`.
struct PlainOption: Sendable {
  private let setting: LogSetting
  fileprivate let wanted: @Sendable (LogOptions) -> Int64?
  fileprivate let setWanted: @Sendable (inout LogOptions, Int64?) -> Void
  fileprivate let actual: @Sendable (LogDescription) -> Int64
  fileprivate let setActual: @Sendable (inout LogDescription, Int64) -> Void

  init<Value: PlainValue>(
    _ setting: LogSetting, _ option: any WritableKeyPath<LogOptions, Value?> & Sendable,
    _ described: any WritableKeyPath<LogDescription, Value> & Sendable
  ) {
    self.setting = setting
    wanted = { $0[keyPath: option]?.plainNumber }
    setWanted = { options, number in options[keyPath: option] = number.map(Value.plain) }
    actual = { $0[keyPath: described].plainNumber }
    setActual = { $0[keyPath: described] = Value.plain($1) }
  }

  fileprivate static func of(_ setting: LogSetting) -> PlainOption {
    guard let option = all.first(where: { $0.setting == setting }) else {
      preconditionFailure("PlainOption.all lacks \(setting.name)")
    }
    return option
  }
}

/// A type that converts to and from the value of a `LogSetting`.
protocol PlainValue: Sendable {
  var plainNumber: Int64 { get }
  static func plain(_ number: Int64) -> Self
}

extension Int64: PlainValue {
  var plainNumber: Int64 { self }
  static func plain(_ number: Int64) -> Int64 { number }
}

extension Bool: PlainValue {
  var plainNumber: Int64 { self ? 1 : -1 }
  static func plain(_ number: Int64) -> Bool { number > 0 }
}

extension Duration: PlainValue {
  var plainNumber: Int64 { LogConfig.milliseconds(self) }
  static func plain(_ number: Int64) -> Duration { .milliseconds(max(0, number)) }
}

extension LogOptions {
  package subscript(setting: LogSetting) -> Int64? {
    get { PlainOption.of(setting).wanted(self) }
    set { PlainOption.of(setting).setWanted(&self, newValue) }
  }
}

extension LogDescription {
  package subscript(setting: LogSetting) -> Int64 {
    get { PlainOption.of(setting).actual(self) }
    set { PlainOption.of(setting).setActual(&self, newValue) }
  }
}
