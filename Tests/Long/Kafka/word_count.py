"""A quixstreams application that counts the records of each key.

    word_count.py SETTINGS STATE-FOLDER RECORDS GUARANTEE
"""

import json
import sys

from quixstreams import Application
from quixstreams.kafka.configuration import ConnectionConfig


def count(_, state):
    state.set("count", state.get("count", 0) + 1)
    return state.get("count")


application = Application(ConnectionConfig.from_librdkafka_dict(json.loads(sys.argv[1])), consumer_group="counting",
                          auto_offset_reset="earliest", state_dir=sys.argv[2], processing_guarantee=sys.argv[4])
application.dataframe(application.topic("words")).apply(count, stateful=True).to_topic(application.topic("counts"))
application.run(count=int(sys.argv[3]))
