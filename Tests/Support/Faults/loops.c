// A library that is loaded into a server (LD_PRELOAD), before any other. It reports each call by which an event loop may wait
// for a disk, and makes the page cache seem to lack data. Tests/Harness/harness/storage/loopguard.py sets its environment variables:
//
//     DISTLOG_LOOPS_FOLDER   the data folder
//     DISTLOG_LOOPS_CONTROL  a file with a `struct control`; a test can change it at any time
//     DISTLOG_LOOPS_REPORT   the file to which the calls are appended, each with its stack
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

// The function that this library replaces.
#define NEXT(name) ({ static void *found; (__typeof__(&name))(found ? found : (found = dlsym(RTLD_NEXT, #name))); })

static struct control {
  _Atomic uint64_t misses_every;  // every so many looks into the page cache find nothing; 0: none. 1 at the start guards mappings
  _Atomic uint64_t cold_bytes;    // so many bytes at the start of each file are never in the page cache
  _Atomic uint64_t holds_reads;   // 1: reads of those bytes wait
  _Atomic uint64_t lacks_nowait;  // 1: the file system does not know RWF_NOWAIT
  _Atomic uint64_t looks;         // the rest is counted by the library
  _Atomic uint64_t misses;
  _Atomic uint64_t held;
  _Atomic uint64_t loops;
} unset, *control = &unset;

enum { MOST_REPORTS = 100, MOST_MAPPINGS = 4096, MOST_THREADS = 4096 };
static const char *folder;
static int report_file = -1;
static bool guards_mappings;
// Not by the thread's name, which the threads that it starts inherit.
static __thread bool is_loop;
// The last mapping that was made only for mincore, and whether that has found its start in memory.
static __thread struct { void *base; int fd; off_t position; bool is_cached; } probe;
// Each thread that is in a call to the disk has its id here.
static _Atomic pid_t waiting[MOST_THREADS];

static void report(const char *call, const char *path) {
  static _Atomic int count;
  if (report_file < 0 || count++ >= MOST_REPORTS) return;
  is_loop = false;
  void *stack[24];
  dprintf(report_file, "\n%s %s\n", call, path);
  backtrace_symbols_fd(stack, backtrace(stack, 24), report_file);
  is_loop = true;
}

static bool is_on_disk(const char *path) {
  return strncmp(path, "/proc/", 6) != 0 && strncmp(path, "/sys/", 5) != 0 && strncmp(path, "/dev/", 5) != 0;
}

// The path of an open file or folder; empty for anything else.
static const char *path_of(int fd) {
  static __thread char path[512];
  char link[32];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  path[length > 0 && path[0] == '/' ? length : 0] = 0;
  return path;
}

static bool is_data(int fd) { return folder != NULL && strncmp(path_of(fd), folder, strlen(folder)) == 0; }

static void check_path(const char *call, const char *path) {
  if (is_loop && path[0] != 0 && is_on_disk(path)) report(call, path);
}

static void check_file(const char *call, int fd) {
  struct stat status;
  if (is_loop && NEXT(fstat)(fd, &status) == 0 && (S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) check_path(call, path_of(fd));
}

int pthread_setname_np(pthread_t thread, const char *name) {
  if (pthread_equal(thread, pthread_self()) && strncmp(name, "NIO-ELT", 7) == 0) {
    is_loop = true;
    control->loops++;
  }
  return NEXT(pthread_setname_np)(thread, name);
}

// Mappings. While mincore denies all pages, a loop must touch none. So they are inaccessible, except briefly for other threads.

static struct mapping {
  char *_Atomic base;
  size_t length;
  int protection;
  _Atomic bool is_open;
} mappings[MOST_MAPPINGS];
static _Atomic int mapping_count;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static struct mapping *mapping_at(const char *address) {
  for (struct mapping *each = mappings; each < mappings + mapping_count; each++) {
    char *base = each->base;
    if (base != NULL && address >= base && address < base + each->length) return each;
  }
  return NULL;
}

static void close_mappings(void) {
  if (!guards_mappings) return;
  pthread_mutex_lock(&mutex);
  for (struct mapping *each = mappings; each < mappings + mapping_count; each++) {
    if (each->base == NULL || !each->is_open) continue;
    each->is_open = false;
    mprotect(each->base, each->length, PROT_NONE);
  }
  pthread_mutex_unlock(&mutex);
}

static void open_mapping(int number, siginfo_t *fault, void *context) {
  (void)context;
  struct mapping *mapping = mapping_at(fault->si_addr);
  if (mapping == NULL) {
    signal(number, SIG_DFL);
    return;
  }
  if (is_loop) report("page fault", "in a mapped file");
  mprotect(mapping->base, mapping->length, mapping->protection);
  mapping->is_open = true;
}

void *mmap(void *address, size_t length, int protection, int flags, int fd, off_t position) {
  void *base = NEXT(mmap)(address, length, protection, flags, fd, position);
  if (base == MAP_FAILED || fd < 0 || !is_data(fd)) return base;
  if (protection == PROT_NONE) {
    probe = (__typeof__(probe)){base, fd, position, false};
    return base;
  }
  check_file("mmap", fd);
  pthread_mutex_lock(&mutex);
  int place = 0;
  while (place < mapping_count && mappings[place].base != NULL) place++;
  if (place == MOST_MAPPINGS) abort();
  mappings[place].length = length;
  mappings[place].protection = protection;
  mappings[place].is_open = true;
  mappings[place].base = base;
  if (place == mapping_count) mapping_count++;
  pthread_mutex_unlock(&mutex);
  return base;
}

int munmap(void *base, size_t length) {
  if (base == probe.base) probe.base = NULL;
  struct mapping *mapping = mapping_at(base);
  if (mapping != NULL) {
    if (is_loop) report("munmap", "of a file");
    pthread_mutex_lock(&mutex);
    mapping->base = NULL;
    pthread_mutex_unlock(&mutex);
  }
  return NEXT(munmap)(base, length);
}

// The page cache

static bool misses(bool is_cold) {
  uint64_t every = control->misses_every, look = ++control->looks;
  if (!is_cold && (every == 0 || look % every != 0)) return false;
  control->misses++;
  return true;
}

int mincore(void *base, size_t length, unsigned char *states) {
  int result = NEXT(mincore)(base, length, states);
  bool is_probe = base == probe.base;
  if (result != 0 || !(is_probe || mapping_at(base) != NULL)) return result;
  if (misses(is_probe && (uint64_t)probe.position < control->cold_bytes)) states[0] = 0;
  if (is_probe) probe.is_cached = states[0] & 1;
  return 0;
}

ssize_t preadv2(int fd, const struct iovec *pieces, int count, off_t position, int flags) {
  if (!(flags & RWF_NOWAIT)) {
    check_file("preadv2", fd);
  } else if (control->lacks_nowait || misses((uint64_t)position < control->cold_bytes)) {
    errno = control->lacks_nowait ? EOPNOTSUPP : EAGAIN;
    return -1;
  }
  return NEXT(preadv2)(fd, pieces, count, position, flags);
}

// Calls that may wait

static void begin_waiting(void) {
  close_mappings();
  waiting[gettid() % MOST_THREADS] = gettid();
}

static void end_waiting(void) { waiting[gettid() % MOST_THREADS] = 0; }

ssize_t pread(int fd, void *bytes, size_t count, off_t position) {
  bool is_cached = probe.is_cached && probe.fd == fd && probe.position <= position;
  probe.is_cached = false;
  if (is_cached) return NEXT(pread)(fd, bytes, count, position);
  check_file("pread", fd);
  begin_waiting();
  if (control->holds_reads && (uint64_t)position < control->cold_bytes && is_data(fd)) {
    control->held++;
    while (control->holds_reads) usleep(10000);
  }
  ssize_t result = NEXT(pread)(fd, bytes, count, position);
  end_waiting();
  return result;
}

// Swift's Mutex waits by this call, and has the id of its holder.
long syscall(long number, ...) {
  va_list list;
  va_start(list, number);
  long words[6];
  for (int place = 0; place < 6; place++) words[place] = va_arg(list, long);
  va_end(list);
  if (is_loop && number == SYS_futex && ((int)words[1] & FUTEX_CMD_MASK) == FUTEX_LOCK_PI) {
    pid_t holder = *(_Atomic uint32_t *)words[0] & FUTEX_TID_MASK;
    // The second look shows that it has not released the lock before that call.
    if (holder != 0 && waiting[holder % MOST_THREADS] == holder && (pid_t)(*(_Atomic uint32_t *)words[0] & FUTEX_TID_MASK) == holder) {
      report("lock", "whose holder waits for the disk");
    }
  }
  return NEXT(syscall)(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

#define CHECKED(check, type, name, parameters, first, ...) \
  type name parameters {                                   \
    check(#name, first);                                   \
    return NEXT(name)(first, ##__VA_ARGS__);               \
  }
#define WAITING(check, type, name, parameters, first, ...) \
  type name parameters {                                   \
    check(#name, first);                                   \
    begin_waiting();                                       \
    type result = NEXT(name)(first, ##__VA_ARGS__);        \
    end_waiting();                                         \
    return result;                                         \
  }
#define OPENING(name)                                                                  \
  int name(const char *path, int flags, ...) {                                         \
    va_list list;                                                                      \
    va_start(list, flags);                                                             \
    mode_t mode = flags & O_CREAT ? va_arg(list, mode_t) : 0;                          \
    va_end(list);                                                                      \
    check_path(#name, path);                                                           \
    return NEXT(name)(path, flags, mode);                                              \
  }

OPENING(open)
OPENING(open64)
CHECKED(check_path, FILE *, fopen, (const char *path, const char *mode), path, mode)
CHECKED(check_path, FILE *, fopen64, (const char *path, const char *mode), path, mode)
CHECKED(check_path, DIR *, opendir, (const char *path), path)
CHECKED(check_path, int, access, (const char *path, int mode), path, mode)
CHECKED(check_path, int, stat, (const char *path, struct stat *status), path, status)
CHECKED(check_path, int, lstat, (const char *path, struct stat *status), path, status)
CHECKED(check_path, int, statvfs, (const char *path, struct statvfs *status), path, status)
CHECKED(check_path, int, mkdir, (const char *path, mode_t mode), path, mode)
CHECKED(check_file, int, fstat, (int fd, struct stat *status), fd, status)
CHECKED(check_file, int, fstatvfs, (int fd, struct statvfs *status), fd, status)
CHECKED(check_file, int, close, (int fd), fd)
CHECKED(check_file, ssize_t, read, (int fd, void *bytes, size_t count), fd, bytes, count)
CHECKED(check_file, ssize_t, write, (int fd, const void *bytes, size_t count), fd, bytes, count)
WAITING(check_path, int, link, (const char *path, const char *to), path, to)
WAITING(check_path, int, rename, (const char *path, const char *to), path, to)
WAITING(check_path, int, unlink, (const char *path), path)
WAITING(check_file, int, fsync, (int fd), fd)
WAITING(check_file, int, fdatasync, (int fd), fd)
WAITING(check_file, int, ftruncate, (int fd, off_t size), fd, size)
WAITING(check_file, int, fallocate, (int fd, int mode, off_t position, off_t length), fd, mode, position, length)
WAITING(check_file, ssize_t, pwrite, (int fd, const void *bytes, size_t count, off_t position), fd, bytes, count, position)
WAITING(check_file, ssize_t, pwritev, (int fd, const struct iovec *pieces, int count, off_t position), fd, pieces, count, position)

__attribute__((constructor)) static void prepare(void) {
  const char *path = getenv("DISTLOG_LOOPS_CONTROL"), *report_path = getenv("DISTLOG_LOOPS_REPORT");
  if (path == NULL || report_path == NULL) return;
  int fd = open(path, O_RDWR | O_CLOEXEC);
  control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  report_file = open(report_path, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (control == MAP_FAILED || report_file < 0) abort();
  close(fd);
  folder = getenv("DISTLOG_LOOPS_FOLDER");
  void *stack[1];
  backtrace(stack, 1);  // loads what it needs
  guards_mappings = control->misses_every == 1;
  if (guards_mappings) sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = open_mapping, .sa_flags = SA_SIGINFO}, NULL);
}
