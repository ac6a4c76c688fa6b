// Slows a server's clocks and timers as callgrind slows its code (LD_PRELOAD; docs/internals/profiling.md#counts).
// The file named by SLOW_CLOCK says from when: by the monotonic and by the wall clock, as two int64 of nanoseconds. 0 is never.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define FACTOR 50
#define SECOND 1000000000LL
#define LONGEST_WAIT (86400 * SECOND)

static const volatile int64_t *starts;

__attribute__((constructor)) static void load(void) {
  const char *path = getenv("SLOW_CLOCK");
  int file = open(path ? path : "", O_RDONLY);
  if (file < 0 || (starts = mmap(NULL, 2 * sizeof *starts, PROT_READ, MAP_SHARED, file, 0)) == MAP_FAILED) err(1, "SLOW_CLOCK");
  close(file);
}

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }
static struct timespec split(int64_t time) { return (struct timespec){time / SECOND, time % SECOND}; }
static int64_t joined(struct timespec time) { return least(time.tv_sec, UINT32_MAX) * SECOND + time.tv_nsec; }
static int64_t start_of(clockid_t id) { return starts && (id == CLOCK_MONOTONIC || id == CLOCK_REALTIME) ? starts[id == CLOCK_REALTIME] : 0; }

// The machine's time at which a slow clock shows `time`.
static struct timespec real_time(clockid_t id, struct timespec time) {
  int64_t start = start_of(id), passed = joined(time) - start;
  return start && passed > 0 ? split(start + least(passed, LONGEST_WAIT) * FACTOR) : time;
}

int clock_gettime(clockid_t id, struct timespec *time) {
  if (id == CLOCK_BOOTTIME) id = CLOCK_MONOTONIC;
  if (syscall(SYS_clock_gettime, id, time) != 0) return -1;
  int64_t start = start_of(id), passed = joined(*time) - start;
  if (start && passed > 0) *time = split(start + passed / FACTOR);
  return 0;
}

int timerfd_create(clockid_t id, int flags) { return (int)syscall(SYS_timerfd_create, id == CLOCK_BOOTTIME ? CLOCK_MONOTONIC : id, flags); }

// No timer of a server is on the wall clock.
int timerfd_settime(int file, int flags, const struct itimerspec *value, struct itimerspec *old) {
  struct itimerspec real = *value;
  if (flags & TFD_TIMER_ABSTIME) {
    real.it_value = real_time(CLOCK_MONOTONIC, real.it_value);
  } else if (start_of(CLOCK_MONOTONIC)) {
    real.it_value = split(least(joined(real.it_value), LONGEST_WAIT) * FACTOR);
  }
  return (int)syscall(SYS_timerfd_settime, file, flags, &real, old);
}

// Idle threads of Dispatch wait with this.
int sem_timedwait(sem_t *semaphore, const struct timespec *end) {
  struct timespec real = real_time(CLOCK_REALTIME, *end);
  return sem_clockwait(semaphore, CLOCK_REALTIME, &real);
}
