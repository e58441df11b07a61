"""Encodes requests and decodes answers by the field numbers of wire.tsv, without generated code."""

from harness.clients.protobuf_wire import varint

from .descriptors import decode
from .tables import read_table

VARINT, LENGTH_DELIMITED = 0, 2
TEXT_OR_BYTES = {"string", "bytes"}


class Messages:
    """The messages of wire.tsv: name -> field name -> row."""

    def __init__(self):
        self.fields = {}
        for row in read_table("wire"):
            if row["kind"] in ("message", "field"):
                message = self.fields.setdefault(f"{row['package']}.{row['message']}", {})
                if row["kind"] == "field":
                    message[row["name"]] = row

    def encode(self, message, values):
        """A dict as a message. Enums are numbers; values are written as given, zero or not."""
        encoded = b""
        for name, value in values.items():
            row = self.fields[message][name]
            for item in value if row["label"] == "repeated" else [value]:
                encoded += self.encode_field(row, item)
        return encoded

    def encode_field(self, row, value):
        tag = int(row["number"]) << 3
        if row["type"] in self.fields:
            value = self.encode(row["type"], value)
        elif row["type"] in TEXT_OR_BYTES:
            value = value.encode() if isinstance(value, str) else value
        else:
            return varint(tag | VARINT) + varint(int(value))
        return varint(tag | LENGTH_DELIMITED) + varint(len(value)) + value

    def get(self, message, data, *path):
        """One value of an encoded message, found by field names; 0 where there is none."""
        for name in path:
            row = self.fields[message][name]
            data = decode(data).get(int(row["number"]), [b"" if row["type"] in self.fields else 0])[-1]
            message = row["type"]
        return data
