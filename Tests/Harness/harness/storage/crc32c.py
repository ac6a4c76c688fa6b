"""CRC-32C (Castagnoli). A second implementation, to verify the server's checksums."""


def _table():
    for number in range(256):
        for _ in range(8):
            number = (number >> 1) ^ (0x82F63B78 if number & 1 else 0)
        yield number


_TABLE = list(_table())


def of(*parts):
    total = 0xFFFFFFFF
    for part in parts:
        for octet in part:
            total = _TABLE[(total ^ octet) & 0xFF] ^ (total >> 8)
    return total ^ 0xFFFFFFFF


assert of(b"123456789") == 0xE3069283  # RFC 3720's check value
