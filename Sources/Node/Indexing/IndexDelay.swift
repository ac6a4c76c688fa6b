/// Why an index does not cover its log, or keeps files that it should replace.
package enum IndexDelay: Sendable, Equatable {
  /// It has more than a table's worth of records left to read, or waits for the memory that others hold.
  case behind
  case lacksSpace
  case failed
}
