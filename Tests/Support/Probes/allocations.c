// Counts a process's allocations in the first 8 bytes of the file ALLOCATIONS_FILE. For LD_PRELOAD (allocations.py).
// If the next 8 bytes are a time of the monotonic clock, in nanoseconds, that clock runs 100 times slower from then on.
// The third 8 bytes count the allocations of event loops alone.
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t), *__libc_realloc(void *, size_t), *__libc_memalign(size_t, size_t);

static struct { uint64_t count, slow_from, on_loops; } early, *shared = &early;

__attribute__((constructor)) static void map_file(void) {
  int file = open(getenv("ALLOCATIONS_FILE") ?: "", O_RDWR);
  void *mapped = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) err(1, "cannot map ALLOCATIONS_FILE");
  shared = mapped;
  close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (syscall(SYS_clock_gettime, clock, time)) return -1;
  uint64_t from = shared->slow_from, now = time->tv_sec * 1000000000 + time->tv_nsec;
  if (clock != CLOCK_MONOTONIC || from == 0 || now < from) return 0;
  now = from + (now - from) / 100;
  *time = (struct timespec){now / 1000000000, now % 1000000000};
  return 0;
}

// A thread gets its name only after its first allocations.
static int is_event_loop(void) {
  static __thread __attribute__((tls_model("initial-exec"))) struct { int looks, is_loop; } thread;
  if (thread.looks < 1000) {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    thread.looks++;
    thread.is_loop = strncmp(name, "NIO-ELT", 7) == 0;
  }
  return thread.is_loop;
}

static void *counted(void *block) {
  if (is_event_loop()) __atomic_fetch_add(&shared->on_loops, 1, __ATOMIC_RELAXED);
  __atomic_fetch_add(&shared->count, 1, __ATOMIC_RELAXED);
  return block;
}

void *malloc(size_t size) { return counted(__libc_malloc(size)); }
void *calloc(size_t number, size_t size) { return counted(__libc_calloc(number, size)); }
void *realloc(void *block, size_t size) { return counted(__libc_realloc(block, size)); }
void *aligned_alloc(size_t alignment, size_t size) { return counted(__libc_memalign(alignment, size)); }
int posix_memalign(void **block, size_t alignment, size_t size) { return (*block = aligned_alloc(alignment, size)) ? 0 : ENOMEM; }
