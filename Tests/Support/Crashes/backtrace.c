// Writes the backtrace of a crash of a program named distlog* (LD_PRELOAD) to the pipe that TEST_CRASHES names.
// Swift's own report is not enough: it cannot unwind the C library, so an abort shows one frame, and tests often discard
// standard error.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FRAMES 32
#define SIGNAL_STACK_BYTES (32 << 10)

static const char *pipe_path;
static struct sigaction previous[NSIG];

// Uses system calls directly, because the library for disk faults replaces these functions.
static void report(int number, siginfo_t *info, void *context) {
  (void)context;
  long opened = syscall(SYS_openat, AT_FDCWD, pipe_path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
  int file = opened < 0 ? STDERR_FILENO : (int)opened;
  char title[128];
  syscall(SYS_write, file, title,
          snprintf(title, sizeof title, "CRASH of %.32s with SIG%s\n", program_invocation_short_name, sigabbrev_np(number)));
  void *frames[FRAMES];
  backtrace_symbols_fd(frames, backtrace(frames, FRAMES), file);
  // A fault happens again after the return. A signal that was sent does not.
  sigaction(number, &previous[number], NULL);
  if (info->si_code <= 0) raise(number);
}

__attribute__((constructor)) static void load(void) {
  if (strncmp(program_invocation_short_name, "distlog", 7) != 0 || !(pipe_path = getenv("TEST_CRASHES"))) return;
  void *frame;
  backtrace(&frame, 1);  // the first call allocates memory
  static char stack[SIGNAL_STACK_BYTES];
  stack_t present;
  if (sigaltstack(NULL, &present) == 0 && present.ss_flags & SS_DISABLE)
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
  struct sigaction action = {.sa_sigaction = report, .sa_flags = SA_SIGINFO | SA_ONSTACK};
  const int numbers[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
  for (size_t place = 0; place < sizeof numbers / sizeof *numbers; place++)
    sigaction(numbers[place], &action, &previous[numbers[place]]);
}

struct start {
  void *(*routine)(void *), *argument;
};

// The handler of a stack overflow needs a stack of its own in each thread.
static void *run(void *allocated) {
  struct start start = *(struct start *)allocated;
  free(allocated);
  char stack[SIGNAL_STACK_BYTES];
  sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
  void *result = start.routine(start.argument);
  sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
  return result;
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*routine)(void *), void *argument) {
  __typeof__(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
  struct start *start = pipe_path ? malloc(sizeof *start) : NULL;
  if (!start) return create(thread, attributes, routine, argument);
  *start = (struct start){routine, argument};
  int error = create(thread, attributes, run, start);
  if (error) free(start);
  return error;
}
