#define _GNU_SOURCE
#include "cplatform.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static _Thread_local bool must_not_wait;

void cplatform_forbid_waiting(void) { must_not_wait = true; }
bool cplatform_may_wait(void) { return !must_not_wait; }

bool cplatform_is_resident(const void *address) {
  uintptr_t page = (uintptr_t)getpagesize();
  unsigned char state;
  return mincore((void *)((uintptr_t)address / page * page), 1, &state) == 0 && (state & 1);
}

// How many of these bytes, from the first on, are in the page cache.
static size_t cached_bytes(int fd, size_t count, off_t position) {
  unsigned char states[256];
  size_t page = (size_t)getpagesize(), before = (size_t)position % page, length = before + count, cached = 0;
  if (length > sizeof states * page) length = sizeof states * page;
  void *base = mmap(NULL, length, PROT_NONE, MAP_SHARED, fd, position - (off_t)before);
  if (base == MAP_FAILED) return 0;
  if (mincore(base, length, states) == 0) {
    while (cached < length && (states[cached / page] & 1)) cached += page;
  }
  munmap(base, length);
  return cached == 0 ? 0 : (cached < length ? cached : length) - before;
}

ssize_t cplatform_pread(int fd, void *bytes, size_t count, off_t position, bool may_block) {
  if (!may_block) {
    struct iovec piece = {.iov_base = bytes, .iov_len = count};
    ssize_t got = preadv2(fd, &piece, 1, position, RWF_NOWAIT);
    if (got >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS)) return got;
    // This file system lacks RWF_NOWAIT.
    if ((count = cached_bytes(fd, count, position)) == 0) {
      errno = EAGAIN;
      return -1;
    }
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

enum { shrink_step = 1 << 20, max_shrinking = 4 };
static atomic_int shrinking;

static long microseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void *shrink_and_close(void *argument) {
  int fd = (int)(intptr_t)argument;
  for (off_t size = lseek(fd, 0, SEEK_END); (size -= shrink_step) > 0;) {
    long began = microseconds();
    if (ftruncate(fd, size) != 0) break;
    // Leaves the disk to others for at least half of the time, but takes no more than seconds for a segment.
    long took = microseconds() - began;
    usleep(took < 10000 ? 2 * took : 20000);
  }
  close(fd);
  atomic_fetch_sub(&shrinking, 1);
  return NULL;
}

int cplatform_is_only_user(int fd) {
  // Only a file that nobody else has open gets a lease. The lease's usual signal would end the process.
  if (fcntl(fd, F_SETSIG, SIGURG) != 0) return -1;
  if (fcntl(fd, F_SETLEASE, F_WRLCK) != 0) return errno == EAGAIN ? 0 : -1;
  return fcntl(fd, F_SETLEASE, F_UNLCK) == 0 ? 1 : -1;
}

static bool may_shrink(int fd) {
  struct stat file;
  struct statvfs disk;
  if (fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || file.st_nlink > 0) return false;
  // Where space is short, it is needed now.
  if (file.st_size <= 2 * shrink_step || fstatvfs(fd, &disk) != 0 ||
      disk.f_bavail * disk.f_frsize / (4 * max_shrinking) < (uint64_t)file.st_size)
    return false;
  return cplatform_is_only_user(fd) == 1;
}

static bool start_thread(void *(*run)(void *), void *argument) {
  pthread_t thread;
  return pthread_create(&thread, NULL, run, argument) == 0 && pthread_detach(thread) == 0;
}

// A mapping, or a descriptor if `base` is NULL.
struct resource {
  void *base;
  size_t length;
  int fd;
  bool may_be_mapped;
};

static void release_now(struct resource what) {
  if (what.base != NULL) {
    munmap(what.base, what.length);
    return;
  }
  if (!what.may_be_mapped && may_shrink(what.fd)) {
    if (atomic_fetch_add(&shrinking, 1) < max_shrinking && start_thread(shrink_and_close, (void *)(intptr_t)what.fd)) return;
    atomic_fetch_sub(&shrinking, 1);
  }
  close(what.fd);
}

static void *release_and_free(void *copy) {
  release_now(*(struct resource *)copy);
  free(copy);
  return NULL;
}

static void release(struct resource what) {
  struct resource *copy = must_not_wait ? malloc(sizeof what) : NULL;
  if (copy != NULL) {
    *copy = what;
    if (start_thread(release_and_free, copy)) return;
    free(copy);
  }
  release_now(what);
}

void cplatform_close_gently(int fd, bool may_be_mapped) {
  release((struct resource){.fd = fd, .may_be_mapped = may_be_mapped});
}

void cplatform_unmap(void *base, size_t length) { release((struct resource){.base = base, .length = length}); }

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
