"""Protobuf without a schema, for messages that the Python stubs lack."""

import collections
import io


def varint(number: int) -> bytes:
    number &= (1 << 64) - 1  # negative numbers take ten bytes
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: bytes | str | int) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    data = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(data)) + data


def message(*fields: tuple[int, bytes | str | int]) -> bytes:
    return b"".join(field(number, value) for number, value in fields)


def decode(data: bytes) -> dict[int, list]:
    """The values of each field number: unsigned integers, or bytes for strings and messages. An absent field has none."""
    fields, stream = collections.defaultdict(list), io.BytesIO(data)

    def read(size):
        if len(part := stream.read(size)) < size:
            raise ValueError("the message is truncated")
        return part

    def read_varint():
        byte = read(1)[0]
        return byte if byte < 128 else byte & 127 | read_varint() << 7

    while stream.tell() < len(data):
        number, wire_type = divmod(read_varint(), 8)
        if wire_type in (0, 2):
            fields[number].append(read(read_varint()) if wire_type == 2 else read_varint())
        elif wire_type in (1, 5):
            fields[number].append(int.from_bytes(read(8 if wire_type == 1 else 4), "little"))
        else:
            raise ValueError(f"wire type {wire_type}")
    return fields
