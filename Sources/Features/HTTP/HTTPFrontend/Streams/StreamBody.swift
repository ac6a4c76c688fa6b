import JSON
import LogAPI
import LogOperations

/// Finds the records in the body of a write. The protocol's producers send a batch when it has passed 1 MiB, however many
/// messages that takes.
enum StreamBody {
  /// The records of a request are one entry, of at most 16 MiB: the body of 4 MiB, and up to 41 bytes for each record.
  private static let maxRecords = 250_000

  /// A stream of bytes has no boundaries, so a body that is too large for one record becomes several.
  /// - Parameter isText: whether to keep the bytes of a UTF-8 character together.
  static func records(
    in body: UnsafeRawBufferPointer, ofAtMost recordBytes: Int, isText: Bool
  ) -> Result<[Range<Int>], OperationError> {
    var records: [Range<Int>] = []
    var start = 0
    while start < body.count {
      guard records.count < maxRecords else {
        return .failure(.recordTooLarge(size: body.count, limit: recordBytes))
      }
      var end = min(start + recordBytes, body.count)
      if isText, end < body.count {
        end = max(start + 1, end - SplitCharacter.incompleteBytes(atEndOf: body[start..<end]))
      }
      records.append(start..<end)
      start = end
    }
    return .success(records)
  }

  /// Each element of an array is a record (section 9.1).
  /// - Parameter start: the byte position of `text` in the body.
  static func records(
    inJSON text: UnsafeRawBufferPointer, at start: Int
  ) throws(OperationError) -> [Range<Int>] {
    let values: [Range<Int>]
    do throws(JSONValue.Malformed) {
      values = try JSONSyntax.elements(of: text, limit: maxRecords)
    } catch {
      throw .badRequest("the body is not JSON: byte \(start + error.position): \(error.reason)")
    }
    guard values.count <= maxRecords else {
      throw OperationError(
        reason: .tooManyRecords,
        "the array has more than \(maxRecords) elements: send several requests")
    }
    return start == 0 ? values : values.map { start + $0.lowerBound..<start + $0.upperBound }
  }
}
