// Reports those parts of Swift's Mutex, continuations and copy-on-write to ThreadSanitizer that it cannot see.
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

// Copy-on-write. A thread changes a buffer in place only if it has the only reference, so all other threads have released
// theirs, after their last read. libswiftCore counts the references. A variable that two threads share has only one
// reference, and a race on it is still reported.
struct object {
  void *type;
  // The address that is reported. The object's own address already stands for a task or an actor.
  uintptr_t references;
};

// The same test as the replaced one below, under another name.
extern bool swift_isUniquelyReferenced_nonNull(struct object *) __attribute__((weak));

extern struct {
  struct object object;
  intptr_t count;
} _swiftEmptyArrayStorage __attribute__((weak));
extern void AnnotateBenignRaceSized(const char *file, int line, void *address, size_t size, const char *why)
    __attribute__((weak));

static void will_release(intptr_t reference) {
  // Small and constant strings are negative. Other bridge objects have flags around their address.
  struct object *object = (struct object *)(reference & 0x00fffffffffffff8);
  if (!__tsan_release || reference < 0 || !object || object == &_swiftEmptyArrayStorage.object) return;
  // Leaving out the last release only saves time.
  if (!swift_isUniquelyReferenced_nonNull(object)) __tsan_release(&object->references);
}

// Too frequent for a look-up at each call. Only the functions that end in _n use `count`.
#define RELEASE(name)                                  \
  void name(intptr_t reference, uint32_t count) {      \
    static __typeof__(name) *_Atomic original;         \
    if (!original) original = real(#name);             \
    will_release(reference);                           \
    original(reference, count);                        \
  }

RELEASE(swift_release)
RELEASE(swift_release_n)
RELEASE(swift_bridgeObjectRelease)
RELEASE(swift_bridgeObjectRelease_n)

bool swift_isUniquelyReferenced_nonNull_native(struct object *object) {
  bool is_unique = swift_isUniquelyReferenced_nonNull(object);
  if (is_unique && __tsan_acquire) __tsan_acquire(&object->references);
  return is_unique;
}

// All empty arrays share one buffer. After `append(contentsOf: [])`, optimised code can take it for unique. The next append
// then moves its elements, which are none, and sets its count from 0 to 0. Races on this one word are not reported.
__attribute__((constructor)) static void ignore_count_of_empty_array(void) {
  if (!AnnotateBenignRaceSized || !&_swiftEmptyArrayStorage) return;
  AnnotateBenignRaceSized(__FILE__, __LINE__, &_swiftEmptyArrayStorage.count, sizeof(intptr_t), "count of the empty array");
}
