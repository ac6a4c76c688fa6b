"""Python's protobuf as the reference for the JSON mapping. Lines have columns that tabs separate.

    oracle.py cases FILE      writes seeded random messages of each type: name, bytes in base64, JSON
    oracle.py judge FILE      reads each of them converted both ways: JSON, bytes in base64
"""

import base64
import json
import pathlib
import random
import sys

from google.protobuf import json_format
from google.protobuf.descriptor import FieldDescriptor as Field
from harness.clients.stubs import log_pb2

SEED = 7
PER_TYPE = 16
RANGES = {Field.CPPTYPE_INT32: (-2**31, 2**31 - 1), Field.CPPTYPE_UINT32: (0, 2**32 - 1),
          Field.CPPTYPE_INT64: (-2**63, 2**63 - 1), Field.CPPTYPE_UINT64: (0, 2**64 - 1)}
OPTIONS = ["preserving_proto_field_name", "use_integers_for_enums", "always_print_fields_with_no_presence", "ensure_ascii"]


def text(chance):
    return "".join(chance.choices('ae"\\/\0\n\t\x1f\x7f\xe9\u0301\u2028\ufeff\U0001f375', k=chance.randrange(5)))


def scalar(field, chance):
    if field.type == Field.TYPE_STRING:
        return text(chance)
    if field.type == Field.TYPE_BYTES:
        return chance.randbytes(chance.choice([0, 1, 2, 3, 130]))
    if field.type == Field.TYPE_BOOL:
        return chance.random() < 0.5
    if field.type == Field.TYPE_ENUM:
        return chance.choice([*field.enum_type.values_by_number, 99, -1])
    low, high = RANGES[field.cpp_type]
    return chance.choice([0, low, high, chance.randint(low, high), chance.randint(low, high) >> 24])


def fill(message, chance, depth=0):
    for field in message.DESCRIPTOR.fields:
        if chance.random() < 0.3 + depth / 5:
            continue
        value, inner = getattr(message, field.name), field.message_type
        for _ in range(chance.randrange(4) if field.is_repeated else 1):
            if inner and inner.GetOptions().map_entry:
                value[text(chance)] = scalar(inner.fields_by_name["value"], chance)
            elif inner:
                fill(value.add() if field.is_repeated else value, chance, depth + 1).SetInParent()
            elif field.is_repeated:
                value.append(scalar(field, chance))
            else:
                setattr(message, field.name, scalar(field, chance))
    return message


def cases():
    chance = random.Random(SEED)
    for name in sorted(log_pb2.DESCRIPTOR.message_types_by_name):
        kind = getattr(log_pb2, name)
        for number in range(PER_TYPE):
            # Two messages in a row are merged.
            data = b"".join(fill(kind(), chance).SerializeToString(deterministic=True) for _ in range(chance.choice([1, 1, 2])))
            message = kind.FromString(data)
            options = {option: bool(number >> bit & 1) for bit, option in enumerate(OPTIONS)}
            yield message, data, json_format.MessageToJson(message, indent=None, **options)


def judge(lines):
    for (message, _, sent), line in zip(cases(), lines, strict=True):
        printed, parsed = line.split(b"\t")
        what = f"seed {SEED}, {message.DESCRIPTOR.name} {sent}"
        # As text, because True equals 1.
        if json.dumps(json.loads(printed), sort_keys=True) != json.dumps(json_format.MessageToDict(message), sort_keys=True):
            sys.exit(f"{what} is printed as {printed}")
        if (found := message.FromString(base64.b64decode(parsed + b"=="))) != message:
            sys.exit(f"{what} is read as {found}")


if __name__ == "__main__":
    file = pathlib.Path(sys.argv[2])
    if sys.argv[1] == "judge":
        judge(file.read_bytes().splitlines())
    else:
        file.write_text("".join(f"{message.DESCRIPTOR.name}\t{base64.b64encode(data).decode()}\t{sent}\n"
                                for message, data, sent in cases()), encoding="utf-8")
