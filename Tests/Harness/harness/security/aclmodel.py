"""A second implementation of the access rules, written after docs/access.md and not after the server's code."""


def columns(line):
    return [column.strip(b" \t") for column in line.split(b",")]


def allows(policy, subject, action, name):
    """Whether a policy allows a subject an action on a log. All arguments are bytes."""
    rules = [columns(line) for line in policy.replace(b"\r\n", b"\n").split(b"\n") if line.strip(b" \t")[:1] not in (b"", b"#")]
    roles = {rule[2] for rule in rules if rule[0] == b"g"}
    entitled = {rule[1] for rule in rules if rule[-1] != b"deny"}

    def with_roles(names):
        more = {rule[2] for rule in rules if rule[0] == b"g" and rule[1] in names} - names
        return with_roles(names | more) if more else names

    def applies(denies, names):
        return any(rule[0] == b"p" and (rule[-1] == b"deny") == denies and rule[1] in names and rule[3] == action
                   and matches(rule[2], name) for rule in rules)
    own, plain = with_roles({subject}), subject.removeprefix(b"token:")
    lowered = {each.lower() for each in own | {plain}}
    namesakes = {other for other in {rule[1] for rule in rules} - roles
                 if other == plain or (other not in entitled and other.lower() in lowered)}
    return subject != b"" and applies(False, own) and not applies(True, with_roles(own | namesakes))


def matches(pattern, name):
    if pattern.startswith(b"log:"):
        pattern = pattern[4:]
    return name.startswith(pattern[:-1]) if pattern.endswith(b"*") else name == pattern
