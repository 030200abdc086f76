"""Deterministic CBOR and COSE_Sign1 (docs/protocol/statements.md, section 2.2)."""

from contextlib import contextmanager

import cbor2
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.hazmat.primitives.hashes import SHA256
from nacl.exceptions import CryptoError
from nacl.signing import VerifyKey

EDDSA, ES256, BLS = -8, -7, -65601
CERTIFICATE, HEAD, COMMITTEE, REQUEST, PRESENTATION = 65000, 65001, 65002, 65003, 65004
ALGORITHMS = {CERTIFICATE: (BLS, EDDSA), COMMITTEE: (BLS,), PRESENTATION: (EDDSA, ES256)}
SIGNED = range(1 - 2**53, 2**53)


class Refused(Exception):
    """Input or a response that this device does not accept, with a stable code."""

    def __init__(self, code, message):
        super().__init__(f"{code}: {message}")
        self.code = code


@contextmanager
def reading(name):
    """Decorates a reader of untrusted input, so that every failure is a refusal: libraries raise many types for it."""
    try:
        yield
    except Refused:
        raise
    except Exception as error:
        raise Refused("malformed", f"the {name} cannot be read: {error!r}") from error


def encode(value):
    return cbor2.dumps(value, canonical=True)


def decode(data, limit, name):
    """Decodes one object. Encoding it again shows trailing bytes, duplicate keys and longer forms."""
    if len(data) > limit:
        raise Refused("malformed", f"the {name} has {len(data)} bytes, the maximum is {limit}")
    try:
        value = cbor2.loads(data)
        canonical = encode(value) == data
    except Exception as error:  # cbor2 raises many types for hostile input, such as RecursionError and OverflowError
        raise Refused("malformed", f"the {name} is not CBOR: {error}") from None
    if not canonical:
        raise Refused("malformed", f"the {name} is not in its canonical encoding")
    return value


def shaped(value, shape, name):
    """Checks the value's form: a type, the length of a byte string, the range of an integer, a list of forms, or a map
    from key to form.
    """
    if isinstance(shape, int):
        good = type(value) is bytes and len(value) == shape
    elif isinstance(shape, range):
        good = type(value) is int and value in shape
    elif isinstance(shape, list):
        good = type(value) is list and len(value) == len(shape)
    elif isinstance(shape, dict):
        # In Python, True and 1.0 equal the key 1.
        good = type(value) is dict and value.keys() == shape.keys() and all(type(key) is int for key in value)
    else:
        good = type(value) is shape and (shape is not int or 0 <= value < 2**53)
    if not good:
        raise Refused("malformed", f"the {name} does not have the expected form")
    if isinstance(shape, list):
        for item, form in zip(value, shape):
            shaped(item, form, name)
    if isinstance(shape, dict):
        for key, form in shape.items():
            shaped(value[key], form, name)
    return value


def to_sign(protected, domain, payload):
    return encode(["Signature1", protected, domain, payload])


def sign1(kind, payload, domain, key):
    """Signs with an Ed25519 key of PyNaCl."""
    protected = encode({1: EDDSA, 16: kind})
    signature = key.sign(to_sign(protected, domain, payload)).signature
    return encode(cbor2.CBORTag(18, [protected, {}, payload, signature]))


def decode_sign1(data, limit, name):
    """Returns the content of the tag of a COSE_Sign1."""
    tagged = decode(data, limit, name)
    if type(tagged) is not cbor2.CBORTag or tagged.tag != 18:
        raise Refused("malformed", f"the {name} is not a COSE_Sign1")
    # Inside a tag, cbor2 returns tuples and frozen maps. Without the tag's one byte, it returns lists and dicts.
    return cbor2.loads(data[1:])


class Sign1:
    """A decoded COSE_Sign1, whose signature is not verified yet."""

    def __init__(self, data, kind, limit, name):
        parts = decode_sign1(data, limit, name)
        self.protected, _, self.payload, self.signature = shaped(parts, [bytes, {}, bytes, bytes], name)
        if not 1 <= len(self.signature) <= 1024:
            raise Refused("malformed", f"the {name} has a signature of {len(self.signature)} bytes")
        header = shaped(decode(self.protected, 1024, name), {1: SIGNED, 16: int}, name)
        if header[16] != kind or header[1] not in ALGORITHMS[kind]:
            raise Refused("wrong-kind", f"this is not a {name}")
        self.algorithm = header[1]
        self.name = name

    def verify(self, cose_key, domain):
        verify(self.algorithm, cose_key, to_sign(self.protected, domain, self.payload), self.signature, self.name)


def ed25519_key(public_key):
    return {1: 1, -1: 6, -2: public_key}


def read_key(value, name):
    """Checks a COSE_Key: Ed25519 or P-256."""
    kind = value.get(1) if type(value) is dict else None
    form = {1: {1: int, -1: int, -2: 32}, 2: {1: int, -1: int, -2: 32, -3: bool}}.get(kind)
    if form is None or shaped(value, form, name)[-1] != {1: 6, 2: 1}[kind]:
        raise Refused("malformed", f"the {name} has a key of another type than Ed25519 or P-256")
    return value


def verify(algorithm, cose_key, message, signature, name):
    try:
        if len(signature) != 64 or algorithm != {1: EDDSA, 2: ES256}[cose_key[1]]:
            raise ValueError
        if algorithm == EDDSA:
            # libsodium has the rules of docs/protocol/verification.md, section 1. OpenSSL accepts more.
            VerifyKey(cose_key[-2]).verify(message, signature)
        else:
            point = bytes([2 + cose_key[-3]]) + cose_key[-2]
            r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:], "big")
            key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), point)
            key.verify(utils.encode_dss_signature(r, s), message, ec.ECDSA(SHA256()))
    except (CryptoError, InvalidSignature, ValueError):
        raise Refused("bad-signature", f"the signature of the {name} is invalid") from None
