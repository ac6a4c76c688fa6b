// The errors and alarms of this API have these reasons and kinds.
@_exported import Diagnostics
