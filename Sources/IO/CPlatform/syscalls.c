#define _GNU_SOURCE
#include "cplatform.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t cplatform_pread(int fd, void *bytes, size_t count, off_t position, bool may_block) {
  if (!may_block) {
    struct iovec piece = {.iov_base = bytes, .iov_len = count};
    ssize_t got = preadv2(fd, &piece, 1, position, RWF_NOWAIT);
    if (got >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS)) return got;
  }
  return pread(fd, bytes, count, position);
}

int cplatform_reserve(int fd, off_t position, off_t count) {
  int result;
  do {
    result = fallocate(fd, 0, position, count);
  } while (result != 0 && errno == EINTR);
  return result == 0 ? 0 : errno;
}

void cplatform_trim_own_heap(void) {
  // Setting one threshold stops glibc from raising the other by itself. This is the highest that it would reach.
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  // glibc shortens a thread's heap only when a chunk of at least 64 KiB is freed in it.
  void *volatile chunk = malloc(64 << 10);
  mallopt(M_TRIM_THRESHOLD, 128 << 10);
  free(chunk);
  mallopt(M_TRIM_THRESHOLD, 16 << 20);
}

void cplatform_trim_memory(void) { malloc_trim(0); }
