"""Adds a delayed job with a stock Kafka producer: kafka_delay.py BROKERS DELAY. It needs `pip install confluent-kafka`.

Create the queue first, with `distlog-client queue create reminders`. In any other log the headers have no effect.
"""

import os
import sys

from confluent_kafka import Producer

brokers, delay = sys.argv[1:]
producer = Producer({"bootstrap.servers": brokers, "security.protocol": "SSL", "ssl.ca.location": os.environ["DISTLOG_CA"],
                     "ssl.certificate.location": os.environ["DISTLOG_CERT"], "ssl.key.location": os.environ["DISTLOG_KEY"],
                     "message.timeout.ms": 30_000})
errors = []
producer.produce("reminders", "your cart is waiting", headers={"distlog-id": "cart-17", "distlog-delay": delay},
                 on_delivery=lambda error, _: errors.append(error))
producer.flush()
sys.exit(errors[0] and f"the job was not added: {errors[0].str()}")
