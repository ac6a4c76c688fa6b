// The alarms in these messages have these kinds.
@_exported import Diagnostics
