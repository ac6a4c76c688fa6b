// A status has these codes and reasons, and the values of gRPC's metadata have these formats.
@_exported import Diagnostics
@_exported import TextFormats
