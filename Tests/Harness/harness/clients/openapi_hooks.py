"""What schemathesis loads for Tests/Process/http/description.py."""

import schemathesis


def is_number(value, most):
    try:
        return not isinstance(value, bool) and 0 < float(value) <= most
    except (TypeError, ValueError, OverflowError):
        return False


@schemathesis.hook
def before_call(_context, case, _options):
    """Shortens valid waits. An invalid request stays invalid."""
    if isinstance(case.body, dict):
        if is_number(wait := case.body.get("waitMs"), 2**32 - 1) and float(wait).is_integer():
            case.body["waitMs"] = 1
        if case.path.endswith("/work") and ((wait := case.body.get("wait")) is None or is_number(repr(wait), 60)):
            case.body["wait"] = 0
    if isinstance(case.query, dict) and case.query.get("live") in ("sse", "long-poll", ["sse"], ["long-poll"]):
        case.query["live"] = "long-poll"
        if is_number(timeout := str(case.query.get("timeout", 20)), 300) and timeout.isdigit():
            case.query["timeout"] = 1


@schemathesis.check
def valid_messages_are_decoded(_context, response, case):
    """A schema cannot limit the range of a number in a string."""
    if case.meta and case.meta.generation.mode.is_positive and b"MALFORMED_MESSAGE" in response.content:
        assert b"must be a whole number" in response.content, "the description allows a message that the server cannot read"
