/// The key under which ArgumentParser has the value of a flag that is declared by a table.
///
/// ArgumentParser finds the flags of a type in its `Mirror`, and decodes each by its label there. A type whose flags are no
/// properties lists them in `customMirror`, and decodes them with these keys.
package struct FlagKey: CodingKey {
  /// The flag without its leading dashes.
  package let stringValue: String
  package var intValue: Int? { nil }

  /// The label in a `Mirror`, as a property wrapper would have it.
  package var label: String { "_" + stringValue }

  package init(flag: String) { stringValue = String(flag.dropFirst(2)) }
  package init(stringValue: String) { self.stringValue = stringValue }
  package init?(intValue: Int) { nil }
}
