// Replaces the clocks of programs named distlog* (LD_PRELOAD). The variable TEST_CLOCK names the shared memory.
#include "clock.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

// After so long without a new period, the test has ended. Programs that it has left must reach their timeouts.
#define ABANDONED (600 * SECOND)

struct test_clock *test_clock;
static int is_replaced;
static uintptr_t own_code, own_code_size;  // empty if Swift's runtime is linked into the program
static int (*system_clock)(clockid_t, struct timespec *);

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t most(int64_t a, int64_t b) { return a > b ? a : b; }
static struct timespec split(int64_t time) { return (struct timespec){time / SECOND, time % SECOND}; }
static int64_t joined(struct timespec time) { return least(time.tv_sec, UINT32_MAX) * SECOND + time.tv_nsec; }

// Uses system calls directly, because the library for disk faults replaces these functions.
int test_clock_attach(const char *path) {
  long file = syscall(SYS_openat, AT_FDCWD, path, O_RDWR | O_CLOEXEC);
  if (file < 0) return 0;
  syscall(SYS_ftruncate, file, sizeof *test_clock);
  long memory = syscall(SYS_mmap, NULL, sizeof *test_clock, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0L);
  syscall(SYS_close, file);
  if (memory != -1) test_clock = (struct test_clock *)memory;
  return memory != -1;
}

// The first object is the program itself.
static int find_own_code(struct dl_phdr_info *object, size_t size, void *data) {
  (void)size, (void)data;
  for (const ElfW(Phdr) *part = object->dlpi_phdr; part < object->dlpi_phdr + object->dlpi_phnum; part++) {
    if (part->p_type != PT_LOAD || !(part->p_flags & PF_X)) continue;
    own_code = object->dlpi_addr + part->p_vaddr;
    own_code_size = part->p_memsz;
  }
  return 1;
}

__attribute__((constructor)) static void load(void) {
  system_clock = dlsym(RTLD_NEXT, "clock_gettime");
  const char *path = getenv("TEST_CLOCK");
  is_replaced = path && strncmp(program_invocation_short_name, "distlog", 7) == 0 && test_clock_attach(path);
  if (is_replaced && dlopen("libswift_Concurrency.so", RTLD_LAZY | RTLD_NOLOAD)) dl_iterate_phdr(find_own_code, NULL);
}

static int read_system_clock(clockid_t id, struct timespec *time) {
  return system_clock ? system_clock(id, time) : (int)syscall(SYS_clock_gettime, id, time);
}

int64_t test_clock_real(clockid_t id) {
  struct timespec time;
  read_system_clock(id, &time);
  return joined(time);
}

int64_t test_clock_now(void) {
  struct period period = test_clock->periods[test_clock->current % PERIODS];
  int64_t passed = test_clock_real(CLOCK_MONOTONIC) - period.real;
  int64_t now = period.start + least(passed, period.length) * period.factor / period.divisor + most(0, passed - ABANDONED);
  int64_t latest = test_clock->latest;
  while (!atomic_compare_exchange_weak(&test_clock->latest, &latest, most(now, latest + 1))) {}
  return most(now, latest + 1);
}

int clock_gettime(clockid_t id, struct timespec *time) {
  // The runtime reads this clock for timers. SteadyClock reads it to find jumps of the wall clock, and must see none.
  if (id == CLOCK_BOOTTIME && (uintptr_t)__builtin_return_address(0) - own_code < own_code_size) id = CLOCK_REALTIME;
  int64_t offset = is_replaced && id == CLOCK_REALTIME ? test_clock->date_offset : 0;
  if (!is_replaced || (id != CLOCK_MONOTONIC && id != CLOCK_BOOTTIME && offset == 0)) return read_system_clock(id, time);
  *time = split(test_clock_now() + offset);
  return 0;
}

time_t time(time_t *result) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (result) *result = now.tv_sec;
  return now.tv_sec;
}

// How long to sleep before looking again. While the clock is held, ever shorter sleeps would keep it held.
static int64_t real_wait(int64_t left) {
  struct period period = test_clock->periods[test_clock->current % PERIODS];
  left /= most(1, test_clock->haste);
  return most(1, most(left, least(least(most(0, left), SECOND) * period.divisor, 20 * MILLISECOND)));
}

// The timer may fire early. NIO and Dispatch then read the clock, and set it again. No timer of theirs here is on the wall clock.
int timerfd_settime(int file, int flags, const struct itimerspec *value, struct itimerspec *old) {
  struct itimerspec real = *value;
  if (is_replaced && joined(real.it_value) != 0) {
    real.it_value = split(real_wait(joined(real.it_value) - (flags & TFD_TIMER_ABSTIME ? test_clock_now() : 0)));
    flags = 0;
  }
  return (int)syscall(SYS_timerfd_settime, file, flags, &real, old);
}

// Slow disks of Tests/Support/Faults wait with this.
int nanosleep(const struct timespec *length, struct timespec *rest) {
  int error = 0;
  if (is_replaced) {
    for (int64_t left = joined(*length), end = test_clock_now() + left; left > 0 && !error; left = end - test_clock_now()) {
      struct timespec wait = split(real_wait(left));
      error = clock_nanosleep(CLOCK_MONOTONIC, 0, &wait, rest);
    }
  } else {
    error = clock_nanosleep(CLOCK_MONOTONIC, 0, length, rest);
  }
  if (error) errno = error;
  return error ? -1 : 0;
}
