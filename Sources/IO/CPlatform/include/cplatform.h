// CPU instructions and system calls that Swift cannot use directly.
#ifndef CPLATFORM_H
#define CPLATFORM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

// Returns the CRC-32C (Castagnoli, RFC 3720 appendix B.4). For data in several buffers, `crc` is the result for the
// buffers before this one; it starts at 0.
uint32_t cplatform_crc32c(uint32_t crc, const void *bytes, size_t count);
// CRC-32C in portable C (slice-by-8 tables), for CPUs without the instruction.
uint32_t cplatform_crc32c_portable(uint32_t crc, const void *bytes, size_t count);

// pread. If `may_block` is false, fails with EAGAIN if the data is not in the page cache (preadv2, RWF_NOWAIT). Blocks
// anyway if the kernel or file system does not support this.
ssize_t cplatform_pread(int fd, void *bytes, size_t count, off_t position, bool may_block);
// fallocate, mode 0: reserves disk space and extends the file. Returns 0 or an errno; EOPNOTSUPP if unsupported.
int cplatform_reserve(int fd, off_t position, off_t count);
// close. If that frees a large file, a thread shortens the file step by step first: freeing it at once would stop other
// writes to the disk for tens of milliseconds. Not for a file that may be mapped.
void cplatform_close_gently(int fd);
// Whether no other descriptor or mapping of any process refers to the file: 1 if so, 0 if not, -1 if the system cannot tell.
int cplatform_is_only_user(int fd);
// Gives the freed memory at the end of this thread's heap back to the system, which cplatform_trim_memory does not reach.
// From then on, each heap keeps up to 16 MiB there.
void cplatform_trim_own_heap(void);
// Gives freed memory that the C library has kept for reuse back to the system (malloc_trim).
void cplatform_trim_memory(void);

#endif
