/// Passes a value to another thread. Only one thread at a time may use the value.
package struct UncheckedBox<Value>: @unchecked Sendable {
  package let value: Value
  package init(_ value: Value) { self.value = value }
}
