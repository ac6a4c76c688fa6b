"""The commands of docs/moving-from-kafka.md."""

import shlex

from harness import servers
from harness.operations import manual

PAGE = (servers.REPOSITORY / "docs/moving-from-kafka.md").read_text()
BLOCKS = {marker: text for marker, _, text in manual.BLOCK.findall(PAGE)}


def grant(cluster, marker):
    """Runs a block of the page that has one command of distlog-client."""
    cluster.client(*shlex.split(BLOCKS[marker].replace("\\\n", ""))[1:])
