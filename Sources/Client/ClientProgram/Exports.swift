// The failures of programs have these reasons.
@_exported import Diagnostics
