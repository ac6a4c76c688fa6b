"""Each method accepts or refuses requests whose fields or headers are as large as they can be. No field causes an internal error.
s13_costs.py measures what they cost.

    s13_answers.py [NAME...]
"""

# long:

import sys

from grpc import StatusCode

from harness import checks
from harness.checks import equal
from harness.clients import shapes
from harness.security import attack, largeinputs
from harness.security.attack import MIB
from harness.security.largeinputs import AT_ONCE, Caller

SIZE = checks.scaled(14_000, 56_000)  # bytes; most methods accept 64 KiB
# None is a call that has ended without a status.
FAULTS = {None, *(code.value[0] for code in (StatusCode.UNKNOWN, StatusCode.INTERNAL, StatusCode.DATA_LOSS))}
check = checks.Checks()


def check_answers(target, cases_of):
    wrong = []
    for path in largeinputs.PATHS:
        caller = Caller(target)
        cases = cases_of(shapes.METHODS[path])
        for start in range(0, len(cases), AT_ONCE):
            some = cases[start:start + AT_ONCE]
            caller.call(path, [make(SIZE) for _, make in some])
            wrong += [f"{path} {name}: {reply.status}" for (name, _), reply in zip(some, caller.replies, strict=False)
                      if reply.status in FAULTS]
        caller.connection.close()
    equal(wrong[:8], [], f"the first of {len(wrong)} faults")
    target.fresh_call()


@check
def long_texts_are_accepted_or_refused(target):
    check_answers(target, largeinputs.long_texts)


@check
def often_repeated_fields_are_accepted_or_refused(target):
    check_answers(target, largeinputs.repeated_fields)


def is_valid(header, kind):
    """HTTP/2 allows no value that begins with a space. A binary header has base64, in parts that commas separate."""
    if header == "x-other-bin":
        return kind in ("letters", "commas")
    return header in ("user-agent", "x-other") and kind != "spaces"


@check
def long_header_values_are_refused_unless_they_are_valid(target):
    wrong = []
    for name in largeinputs.HEADERS:
        caller = Caller(target)
        for kind, text in shapes.TEXTS.items():
            caller.call_with_header(name, text, 14_000)
            wrong += [f"{name}, {kind}: {status}" for status in {reply.status for reply in caller.replies}
                      if (status == 0) != is_valid(name, kind)]
        caller.connection.close()
    equal(wrong, [], "faults")
    target.fresh_call()


@check
def large_produce_requests_are_accepted_or_refused_while_others_are_served(target):
    wrong = []
    for kind, octets in largeinputs.produce_requests(checks.scaled(MIB // 16, 4 * MIB - 100)).items():
        statuses, _ = largeinputs.produce_together(target, octets)
        wrong += [f"{kind}: {status}" for status in statuses & FAULTS]
    equal(wrong, [], "faults")
    target.fresh_call()


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=280))
