"""Violations of HTTP/2, each on a new connection, and the error code that RFC 9113 requires.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: w4_protocol.py [--strict] [NAME...]
"""

# test:

import sys

from harness import checks
from harness.checks import true
from harness.security import attack, protocol_cases

check = checks.Checks()


def accepted(expected):
    """The outcomes that match `expected`, whose alternatives are separated by `|`."""
    found = set()
    for word in expected.split("|"):
        found.add(word)
        if word.startswith("S:"):
            found.add("C" + word[1:])  # section 5.4.1: a stream error may be treated as a connection error
        if word.startswith("C:"):
            found.add("closed")  # section 5.4.1: the GOAWAY may be lost if the connection is closed right after it
    return found


@check
def every_violation_gets_the_error_code_of_its_rfc_section(target):
    before, wrong, kinds = target.server.resident_bytes(), [], {}
    cases = protocol_cases.all_cases()
    for case in cases:
        with target.peer(preface=case.preface) as peer:
            for octets in case.octets(peer):
                if not peer.send(octets):
                    break
            if not peer.closed:
                peer.settle()
            found = peer.outcome(case.stream)
        kinds[found[:2]] = kinds.get(found[:2], 0) + 1
        if found not in accepted(case.expected):
            wrong.append(f"{case.name} (section {case.section}): {found}, not {case.expected}")
        if case.fresh:
            target.fresh_call()
    names = [case.name for case in cases]
    true(len(names) == len(set(names)) and len(names) >= 120, f"{len(set(names))} names of {len(names)} cases")
    true(not wrong, f"{len(wrong)} of {len(names)} wrong: " + "; ".join(wrong))
    target.check_recovered(before)
    attack.figure(f"{len(names)} cases: {kinds}")


@check
def a_valid_call_is_recognized_as_successful(target):
    # Checks the test itself: a valid call must be recognised as successful.
    with target.peer() as peer:
        peer.send(peer.open(1, end=False) + attack.frame(attack.DATA, 1, 1, bytes(5)))
        peer.settle()
        true(peer.outcome(1) == "grpc:0", f"a valid call: {peer.outcome(1)}")


if __name__ == "__main__":
    sys.exit(attack.run(check))
