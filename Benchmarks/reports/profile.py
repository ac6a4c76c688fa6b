"""Sums up a profile with call stacks by kind of work. Reads the output of `perf script -F ip,sym,dso`, demangled."""

import collections
import re
import sys

# The first pattern that matches any function of a stack names its kind.
BY_STACK = [(name, re.compile(pattern, re.M)) for name, pattern in (
    ("kernel: sync", r"sys_f(data)?sync"), ("kernel: file writes", r"sys_pwrite|do_pwritev"), ("kernel: file reads", r"sys_pread|do_preadv"),
    ("kernel: sockets", r"sys_(write|read|send|recv)"), ("kernel: waiting and waking", r"sys_(epoll|futex|timerfd)|do_futex|do_epoll"),
    ("kernel: page faults", r"page_fault"), ("kernel: other", r"kernel\.kallsyms"))]
# Otherwise, the first that matches the running function does.
BY_FUNCTION = [(name, re.compile(pattern)) for name, pattern in (
    ("TLS", r"libcrypto|libssl"), ("nghttp2", r"libnghttp2"), ("copies", r"mem(move|cpy|set)"), ("checksums", r"with_instruction|crc32"),
    ("malloc", r"malloc|_int_free|cfree|unlink_chunk"), ("Swift's runtime", r"libswift"), ("our code and SwiftNIO", r""))]


def kind(stack):
    running = stack.partition("\n")[0]
    patterns, text = (BY_STACK, stack) if "kernel.kallsyms" in running else (BY_FUNCTION, running)
    return next(name for name, pattern in patterns if pattern.search(text))


kinds = collections.Counter(kind(stack.strip()) for stack in sys.stdin.read().split("\n\n") if stack.strip())
print(", ".join(f"{name} {100 * count / kinds.total():.0f} %" for name, count in kinds.most_common() if count > kinds.total() / 100))
