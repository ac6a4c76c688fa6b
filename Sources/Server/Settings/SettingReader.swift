import Maintenance

internal import Foundation
internal import ReplicaRunner
internal import LogAPI
internal import Replication
internal import TLS

/// Parses single settings. Errors name the key, where the value came from, and what is allowed.
final class SettingReader {
  let values: SettingValues
  var warnings: [String] = []
  private var mistakes: [String]

  init(values: SettingValues) { (self.values, mistakes) = (values, values.mistakes) }

  /// Runs `parse`, and throws one error with a line for each mistake, so that the operator can correct them at once.
  func collecting<Value>(_ parse: () throws(ConfigurationError) -> Value) throws(ConfigurationError)
    -> Value
  {
    do {
      let value: Value = try parse()
      if mistakes.isEmpty { return value }
    } catch {
      mistakes.append(error.description)
    }
    throw ConfigurationError(mistakes.joined(separator: "\n"))
  }

  /// Notes a mistake after which parsing can go on.
  func refuse(_ key: String, _ message: String) {
    mistakes.append("\(key) (\(values[key].place)): \(message)")
  }

  func warn(_ key: String, _ message: String) {
    warnings.append("\(key) (\(values[key].place)): \(message)")
  }

  func trimmed(_ key: String) -> String { TypedText.trimmed(values[key].text) }

  func isOff(_ key: String) -> Bool {
    // 0 could also mean any free port.
    trimmed(key).isEmpty || trimmed(key) != "0" && TypedText.isOn(trimmed(key)) == false
  }

  func check(_ key: String, _ holds: Bool, _ message: String) throws(ConfigurationError) {
    guard !holds else { return }
    throw ConfigurationError("\(key) (\(values[key].place)): \(message)")
  }

  private func wrong(_ key: String, _ expected: String, because: String? = nil)
    -> ConfigurationError
  {
    let cause = because.map { "; \($0)" } ?? ""
    return ConfigurationError(
      "\(key) (\(values[key].place)): \"\(values[key].text)\" is not \(expected)\(cause)")
  }

  func text(_ key: String) throws(ConfigurationError) -> String {
    let text = values[key].text
    guard !text.isEmpty else { throw wrong(key, "valid: a value is required") }
    return text
  }

  func optionalText(_ key: String) -> String? { values[key].text.isEmpty ? nil : values[key].text }

  func file(_ key: String, _ what: String) throws(ConfigurationError) -> String {
    let path = values[key].text
    guard !path.isEmpty else {
      let flag = Setting.named(key)?.flag ?? key
      throw ConfigurationError(
        "\(key) is not set: give the file with \(what), for example with \(flag); `distlogd init` makes a configuration with certificates"
      )
    }
    return path
  }

  func integer(_ key: String, _ range: ClosedRange<Int>) throws(ConfigurationError) -> Int {
    guard let number = CountText.parse(values[key].text).flatMap({ Int(exactly: $0) }),
      range.contains(number)
    else {
      throw wrong(key, "a number from \(range.lowerBound) to \(range.upperBound)")
    }
    return number
  }

  private func percentage(_ key: String) -> Double? {
    trimmed(key).hasSuffix("%") ? Double(TypedText.trimmed(trimmed(key).dropLast())) : nil
  }

  func share(_ key: String) throws(ConfigurationError) -> Double {
    guard let share = percentage(key).map({ $0 / 100 }) ?? Double(trimmed(key)),
      (0...1).contains(share)
    else {
      throw wrong(key, "a number from 0 to 1, such as 0.01")
    }
    return share
  }

  func size(_ key: String, _ range: ClosedRange<Int>) throws(ConfigurationError) -> Int {
    guard let size = ByteCountText.parse(values[key].text).flatMap({ Int(exactly: $0) }),
      range.contains(size)
    else {
      throw wrong(
        key, "a size such as 64MiB, from \(range.lowerBound) to \(range.upperBound) bytes",
        because: ByteCountText.ambiguity(of: values[key].text))
    }
    return size
  }

  /// Parses a size, or a percentage of the disk. An empty setting means `defaultMark`.
  func mark(_ key: String, _ defaultMark: DiskMark, maxPercent: Int = 50) throws(ConfigurationError)
    -> DiskMark
  {
    let text = trimmed(key)
    if text.isEmpty { return defaultMark }
    if text.hasSuffix("%") {
      guard let percent = percentage(key), (0...Double(maxPercent)).contains(percent) else {
        throw wrong(key, "a percentage from 0% to \(maxPercent)%")
      }
      return DiskMark(share: percent / 100, maxBytes: .max)
    }
    guard let size = ByteCountText.parse(text) else {
      throw wrong(
        key, "a size such as 2GiB or a percentage such as 5%",
        because: ByteCountText.ambiguity(of: text))
    }
    // On a disk that is smaller than this size, the free space is always below the limit.
    return DiskMark(share: 1, maxBytes: size)
  }

  func duration(_ key: String, _ least: Duration) throws(ConfigurationError) -> Duration {
    guard let duration = DurationText.parse(values[key].text), duration >= least else {
      throw wrong(
        key, "a duration such as 500ms or 10min" + (least > .zero ? ", at least \(least)" : ""),
        because: DurationText.ambiguity(of: values[key].text))
    }
    return duration
  }

  /// A duration that may well be months.
  func age(_ key: String) throws(ConfigurationError) -> Duration {
    let (text, age): (String, Duration) = (values[key].text, try duration(key, .zero))
    if let cause = DurationText.ambiguity(ofAge: text), DurationText.parseAge(text) == nil {
      refuse(key, cause)
    }
    return age
  }

  func choice<Choice: RawRepresentable<String> & CaseIterable>(
    _ key: String, _ type: Choice.Type
  ) throws(ConfigurationError) -> Choice {
    guard let choice = Choice(rawValue: trimmed(key).lowercased()) else {
      throw wrong(key, "one of \(Choice.allCases.map(\.rawValue).joined(separator: ", "))")
    }
    return choice
  }

  func isOn(_ key: String) throws(ConfigurationError) -> Bool {
    guard let isOn = TypedText.isOn(trimmed(key).lowercased()) else {
      throw wrong(key, "one of on, off")
    }
    return isOn
  }

  /// - Parameter port: `rpc`, `http` or `kafka`.
  func clientAuth(of port: String, usesTLS: Bool) throws(ConfigurationError)
    -> TLSContext.ClientAuthentication
  {
    let (key, type) = ("\(port).clientAuth", TLSContext.ClientAuthentication.self)
    let standard = try choice("tls.clientAuth", type)
    if trimmed(key).isEmpty { return standard }
    let own = try choice(key, type)
    try check(
      key, usesTLS || own == .optional, "cannot require certificates, because \(port).tls is off")
    return own
  }

  func list(_ key: String) -> [String] {
    if let items = values[key].items { return items }
    let items = values[key].text.split(separator: ",").map { String($0.drop { $0 == " " }) }
    // Not trimmed: a name that has matched nobody must not begin to match after an upgrade.
    for item in items where item != TypedText.trimmed(item) {
      refuse(key, "remove the blanks around \(item.debugDescription), or that name")
    }
    return items
  }

  /// An address that may have port 0, for any free port; nil if the setting is empty or "off".
  func optionalAddress(_ key: String) throws(ConfigurationError) -> PeerAddress? {
    isOff(key) ? nil : try address(key, ports: 0...65535)
  }

  /// `http://host:port` or `https://host:port`; nil if the setting is empty or "off".
  func optionalURL(_ key: String) throws(ConfigurationError) -> (PeerAddress, usesTLS: Bool)? {
    let text = trimmed(key)
    if isOff(key) { return nil }
    for scheme in ["http://", "https://"] where text.hasPrefix(scheme) {
      let rest = text.dropFirst(scheme.count).dropLast(text.hasSuffix("/") ? 1 : 0)
      if !rest.contains(where: "/@".contains), let address = PeerAddress(String(rest)) {
        return (address, scheme == "https://")
      }
    }
    throw wrong(key, "http://host:port or https://host:port, without a path")
  }

  func addresses(_ key: String) throws(ConfigurationError) -> [PeerAddress] {
    var addresses: [PeerAddress] = []
    for text in TypedText.words(values[key].text) { addresses.append(try address(key, text)) }
    return addresses
  }

  /// - Parameter text: one address from a list; nil: the setting is a single address.
  func address(
    _ key: String, _ text: String? = nil, ports: ClosedRange<Int> = 1...65535
  ) throws(ConfigurationError) -> PeerAddress {
    var text = text ?? trimmed(key)
    var binary = in6_addr()
    if let colon = text.lastIndex(of: ":"),
      inet_pton(AF_INET6, String(text[..<colon]), &binary) == 1
    {
      text = "[\(text[..<colon])]\(text[colon...])"
    }
    guard let address = PeerAddress(text, ports: ports) else {
      throw wrong(key, "host:port, with a port from \(ports.lowerBound) to 65535")
    }
    return PeerAddress(host: TypedText.host(address.host), port: address.port)
  }
}
