"""The values and producer settings of the benchmarks with Kafka's clients."""

import json
import random
import sys

PRODUCER = {"enable.idempotence": "true", "acks": "all"}
MODES = {"produce": PRODUCER, "paced": PRODUCER, "single": PRODUCER | {"linger.ms": "0"},
         "consume": {"fetch.queue.backoff.ms": "2", "auto.offset.reset": "error", "enable.auto.commit": "false"}}
VALUE_COUNT = 8191  # a prime, and more than fit in a batch: no batch repeats a value


def note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def rounded(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def json_value(chance: random.Random) -> str:
    """An order of a web shop. On average it has about 979 bytes, and about 167 in a batch with zstd."""
    pick, below = chance.choice, chance.randrange
    return json.dumps({
        "id": chance.randbytes(16).hex(), "time": 1_700_000_000_000 + below(10**7),
        "type": pick(["order.created", "order.paid", "order.shipped", "order.cancelled"]),
        "session": chance.randbytes(20).hex(), "trace": chance.randbytes(16).hex(),
        "customer": {"id": below(10**6), "country": pick(["DE", "US", "JP", "BR", "IN"]), "plan": pick(["free", "business"])},
        "request": {"method": "POST", "path": "/api/v2/orders", "status": 200, "duration_ms": below(900),
                    "user_agent": f"Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/{below(120, 130)}.0"},
        "items": [{"sku": f"SKU-{below(10**5):05}", "category": pick(["books", "garden", "kitchen", "electronics"]),
                   "quantity": below(1, 5), "price_cents": below(10**4), "currency": "EUR", "in_stock": True} for _ in range(4)],
        "shipping": {"method": pick(["standard", "express"]), "postal_code": f"{below(10**5):05}",
                     "tag": chance.randbytes(14).hex()},
        "source": {"service": "checkout-api", "host": f"checkout-{below(20)}"},
    }, separators=(",", ":"))
