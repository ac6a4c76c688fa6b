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

// pread. If `may_block` is false, fails with EAGAIN if the data is not in the page cache.
ssize_t cplatform_pread(int fd, void *bytes, size_t count, off_t position, bool may_block);
// Whether an access to this address of a mapped file needs no disk.
bool cplatform_is_resident(const void *address);
// From now on, other threads close and unmap files for this one: the last user of a removed file waits until it is freed.
void cplatform_forbid_waiting(void);
bool cplatform_may_wait(void);
// fallocate, mode 0: reserves disk space and extends the file. Returns 0 or an errno; EOPNOTSUPP if unsupported.
int cplatform_reserve(int fd, off_t position, off_t count);
// close. If that frees a large file, a thread shortens the file step by step first: freeing it at once would stop other
// writes to the disk for tens of milliseconds. A file that may be mapped is not shortened.
void cplatform_close_gently(int fd, bool may_be_mapped);
void cplatform_unmap(void *base, size_t length);
// Whether no other descriptor or mapping of any process refers to the file: 1 if so, 0 if not, -1 if the system cannot tell.
int cplatform_is_only_user(int fd);
// Gives the freed memory at the end of this thread's heap back to the system, which cplatform_trim_memory does not reach.
// From then on, each heap keeps up to 16 MiB there.
void cplatform_trim_own_heap(void);
// Gives freed memory that the C library has kept for reuse back to the system (malloc_trim).
void cplatform_trim_memory(void);

#endif
