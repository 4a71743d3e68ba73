"""Decrypts and unpacks the objects of a backup, by docs/internals/backup-format.md and with none of the product's code."""

import hashlib
import hmac
import struct
import subprocess
from dataclasses import dataclass

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from cluster import Failure

# Magic, format, content, cipher, a zero, domicile, key id, salt.
HEADER = struct.Struct(">4sBBBxI8s16s")
# Of the payload, and of what it holds.
LENGTHS = struct.Struct(">II")
HASH_BYTES = 32
AES_256_GCM = 1


def hkdf(material: bytes, salt: bytes, info: bytes) -> bytes:
    """Source: RFC 5869, with SHA-256, for 32 bytes."""
    return hmac.digest(hmac.digest(salt, material, "sha256"), info + b"\x01", "sha256")


@dataclass(frozen=True)
class Unpacked:
    # The one that has opened it. None: it is not encrypted.
    key: str | None
    plain: bytes


def unpack(name: str, content: bytes, keys: list[str]) -> Unpacked:
    """Raises a `Failure` unless each byte is understood: a search that passes over some proves nothing."""
    header = content[: HEADER.size]
    if len(header) < HEADER.size or not header.startswith((b"MRDB\x01", b"MRDB\x02", b"MRDB\x03")):
        raise Failure(f"{name} is no object of format 1, 2 or 3")
    _, _, _, cipher_kind, domicile, key_id, salt = HEADER.unpack(header)

    key, cipher = None, None
    if cipher_kind == AES_256_GCM:
        key = next((key for key in keys if hkdf(key.encode(), b"", b"meridian backup key id").startswith(key_id)), None)
        if key is None:
            raise Failure(f"{name} is encrypted with a key that no location names")
        of_domicile = hkdf(key.encode(), b"", b"meridian backup domicile" + struct.pack(">I", domicile))
        cipher = AESGCM(hkdf(of_domicile, salt, b"meridian backup object"))

    frames, plain_bytes, offset = [], 0, HEADER.size
    while offset < len(content):
        lengths, position = content[offset : offset + LENGTHS.size], struct.pack(">Q", offset)
        payload_length, plain_length = LENGTHS.unpack(lengths)
        end = offset + LENGTHS.size + payload_length
        payload = content[offset + LENGTHS.size : end]
        if hashlib.sha256(header + position + lengths + payload).digest() != content[end : end + HASH_BYTES]:
            raise Failure(f"{name}: the frame at {offset} does not have its hash")
        frames.append(cipher.decrypt(bytes(4) + position, payload, header + lengths) if cipher else payload)
        plain_bytes, offset = plain_bytes + plain_length, end + HASH_BYTES

    packed = b"".join(frames)
    plain = packed and subprocess.run(["zstd", "--decompress", "--stdout"], input=packed, capture_output=True, check=True).stdout
    if len(plain) != plain_bytes:
        raise Failure(f"{name} unpacks to {len(plain)} bytes, and its frames say {plain_bytes}")
    return Unpacked(key, plain)
