"""No request blocks an event loop. Twice the input costs at most 2.5 times the CPU time, for each method, field and kind of
input, and other clients are served meanwhile. In CI, s13_answers.py sends the same inputs.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s13_costs.py [--strict] [NAME...]
"""

# no test: it judges only CPU times
# bench:

import sys

from harness import checks
from harness.checks import true
from harness.clients import shapes
from harness.security import attack, largeinputs
from harness.security.attack import MIB
from harness.security.largeinputs import AT_ONCE, HEADERS, Caller

SIZE = 28_000  # bytes; most methods accept 64 KiB
CHEAP, NOISE = 0.1, 0.03  # seconds of CPU time; the server has other work, too
check = checks.Checks()


def grows_faster(measure):
    """Calls `measure` for an input and for its double. Returns both results as text if the cost grows too much, even in the
    best of three attempts."""
    for _ in range(3):
        once, twice = measure(1), measure(2)
        if twice <= 2.5 * once + NOISE:
            return None
    return f"{once * 1000:.0f} ms, and {twice * 1000:.0f} ms for the double"


def costly(caller, path, cases):
    """The cases that must be measured alone. Most are so cheap that a group of them costs next to nothing."""
    if caller.call(path, [make(2 * SIZE) for _, make in cases]) <= CHEAP:
        return []
    if len(cases) == 1:
        return cases
    middle = len(cases) // 2
    return costly(caller, path, cases[:middle]) + costly(caller, path, cases[middle:])


def check_costs(target, cases):
    """Each case is a name, and a function that returns a message of a given size."""
    wrong, count, alone = [], 0, 0
    for path in largeinputs.PATHS:
        caller, all_cases = Caller(target), cases(shapes.METHODS[path])
        count += len(all_cases)
        for start in range(0, len(all_cases), AT_ONCE):
            for name, make in costly(caller, path, all_cases[start:start + AT_ONCE]):
                alone += 1
                found = grows_faster(lambda factor: caller.call(path, [make(factor * SIZE)]))
                if found:
                    wrong.append(f"{path} {name}: {found}")
        caller.connection.close()
    attack.figure(f"{count} cases, {alone} measured alone")
    true(not wrong, f"{len(wrong)} of {count}: {'; '.join(wrong[:8])}")
    target.fresh_call()


@check
def the_cost_of_text_fields_grows_at_most_linearly(target):
    check_costs(target, largeinputs.long_texts)


@check
def the_cost_of_repeated_fields_grows_at_most_linearly(target):
    check_costs(target, largeinputs.repeated_fields)


@check
def the_cost_of_header_values_grows_at_most_linearly(target):
    wrong = []
    for name in HEADERS:
        caller = Caller(target)
        for kind, text in shapes.TEXTS.items():
            found = grows_faster(lambda factor: caller.call_with_header(name, text, factor * 7000))
            if found:
                wrong.append(f"{name}, {kind}: {found}")
        caller.connection.close()
    true(not wrong, "; ".join(wrong[:8]))
    target.fresh_call()


@check
def other_clients_are_served_while_large_requests_are_parsed(target):
    """Seven requests of each kind and of the maximum size, whose last bytes arrive at the same time."""
    slowest = {}
    for kind, octets in largeinputs.produce_requests(4 * MIB - 100).items():
        _, slowest[kind] = largeinputs.produce_together(target, octets)
    attack.figure(", ".join(f"{kind} {took * 1000:.0f} ms" for kind, took in slowest.items()))
    checks.in_time(max(slowest.values()), attack.FRESH_CALL_WITHIN, "another client's call")
    target.fresh_call()


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=280))
