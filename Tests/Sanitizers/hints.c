// Reports those parts of Swift's Mutex and continuations to ThreadSanitizer that it cannot see.
//
// An uncontended Mutex is locked and unlocked by atomic instructions in the program itself, which are instrumented. A
// contended one uses these three functions of libswiftSynchronization, which is not instrumented. ThreadSanitizer then does
// not see the synchronisation, and reports everything that the mutex protects as a race. The same happens if a continuation
// is resumed before its task waits for it: both sides use libswift_Concurrency. This library is preloaded. It replaces these
// functions, calls the original ones, and reports the synchronisation. Other races on memory without a
// mutex, or with two different ones, are still reported.
//
// In a process without ThreadSanitizer, the reporting functions are null, and only the original ones are called.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#define SWIFT __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

extern void __tsan_acquire(void *address) __attribute__((weak));
extern void __tsan_release(void *address) __attribute__((weak));

typedef SWIFT void lock_function(uint32_t thread, SELF void *mutex);
typedef SWIFT bool try_function(SELF void *mutex);
typedef SWIFT void unlock_function(SELF void *mutex);

#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define TRY "$s15Synchronization12_MutexHandleV12_tryLockSlowSbyF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"

static void *real(const char *name) {
  void *found = dlsym(RTLD_NEXT, name);
  if (found == NULL) abort();
  return found;
}

// Looked up at each call. This is the slow path, and a cache would be another variable shared between threads.
SWIFT void lock_slow(uint32_t thread, SELF void *mutex) __asm__(LOCK);
SWIFT void lock_slow(uint32_t thread, SELF void *mutex) {
  ((lock_function *)real(LOCK))(thread, mutex);
  if (__tsan_acquire) __tsan_acquire(mutex);
}

SWIFT bool try_lock_slow(SELF void *mutex) __asm__(TRY);
SWIFT bool try_lock_slow(SELF void *mutex) {
  bool locked = ((try_function *)real(TRY))(mutex);
  if (locked && __tsan_acquire) __tsan_acquire(mutex);
  return locked;
}

SWIFT void unlock_slow(SELF void *mutex) __asm__(UNLOCK);
SWIFT void unlock_slow(SELF void *mutex) {
  if (__tsan_release) __tsan_release(mutex);
  ((unlock_function *)real(UNLOCK))(mutex);
}

// Continuations. What a thread writes before it resumes a task, including the result, happens before the task continues.
// Both sides know the task. (If the task is already waiting, the Swift library reports this itself.)
#define SWIFT_ASYNC __attribute__((swiftasynccall))
#define ASYNC_CONTEXT __attribute__((swift_async_context))

typedef SWIFT void resume_function(void *task);
typedef SWIFT void resume_error_function(void *task, void *error);

// The beginning of Swift's AsyncContext.
struct context;
typedef SWIFT_ASYNC void async_function(struct context *context ASYNC_CONTEXT);
typedef SWIFT_ASYNC void await_function(struct context *context);
struct context {
  void *parent;
  async_function *resume_parent;
};

extern SWIFT void *swift_task_getCurrent(void) __attribute__((weak));

SWIFT void swift_continuation_resume(void *task) {
  if (__tsan_release) __tsan_release(task);
  ((resume_function *)real("swift_continuation_resume"))(task);
}

SWIFT void swift_continuation_throwingResume(void *task) {
  if (__tsan_release) __tsan_release(task);
  ((resume_function *)real("swift_continuation_throwingResume"))(task);
}

SWIFT void swift_continuation_throwingResumeWithError(void *task, void *error) {
  if (__tsan_release) __tsan_release(task);
  ((resume_error_function *)real("swift_continuation_throwingResumeWithError"))(task, error);
}

// The context that this thread has last awaited, with its original function.
static __thread struct {
  struct context *context;
  async_function *resume_parent;
} awaited;

// Runs if the task was resumed already. It then continues on the same thread, without a wait. An acquire before the
// original await would be too early: the resumption can come between the two.
static SWIFT_ASYNC void continue_at_once(struct context *context ASYNC_CONTEXT) {
  if (awaited.context != context) {
    fputs("hints.c: this Swift runtime continues tasks in another way than 6.3\n", stderr);
    abort();
  }
  __tsan_acquire(swift_task_getCurrent());
  __attribute__((musttail)) return awaited.resume_parent(context);
}

SWIFT_ASYNC void swift_continuation_await(struct context *context) {
  await_function *await = (await_function *)real("swift_continuation_await");
  // This does not affect a task that has to wait: in Swift 6.3, swift_continuation_init has already copied the
  // context's ResumeParent to the task's ResumeTask.
  if (__tsan_acquire && swift_task_getCurrent) {
    awaited.context = context;
    awaited.resume_parent = context->resume_parent;
    context->resume_parent = continue_at_once;
  }
  __attribute__((musttail)) return await(context);
}
