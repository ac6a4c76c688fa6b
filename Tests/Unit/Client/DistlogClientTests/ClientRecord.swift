import DistlogClient

/// The client library's record, for files that also import LogAPI, which has its own `Record`.
typealias ClientRecord = Record
