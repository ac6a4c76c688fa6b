#define ZLIB_CONST
#include <zlib.h>

/// Prepares a stream for the formats gzip and zlib, which it tells apart by their headers.
static inline int distlog_inflate_init(z_stream *stream) { return inflateInit2(stream, MAX_WBITS + 32); }
