// The values of gRPC's metadata have these formats.
@_exported import TextFormats
