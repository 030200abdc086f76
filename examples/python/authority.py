"""X.509 certificates of the root and of the group keys (docs/protocol/verification.md, section 2).

X.509 libraries differ in the encodings that they accept, even between versions, so this file reads the DER itself.
"""

from calendar import timegm
from collections import namedtuple
from datetime import datetime
from math import inf

from cryptography.hazmat.primitives.asymmetric import ec

from encoding import EDDSA, ES256, Refused, ed25519_key, reading, verify

BOOLEAN, INTEGER, BITS, OCTETS, OID, UTC_TIME, GENERALIZED_TIME, SEQUENCE = 1, 2, 3, 4, 6, 0x17, 0x18, 0x30
VERSION, EXTENSIONS = 0xA0, 0xA3
ED25519, P256 = bytes.fromhex("06032b6570"), bytes.fromhex("06072a8648ce3d020106082a8648ce3d030107")
ALGORITHMS = {ED25519: EDDSA, bytes.fromhex("06082a8648ce3d040302"): ES256}
KEY_ID, KEY_USAGE, BASIC_CONSTRAINTS, NAME_CONSTRAINTS = (bytes([0x55, 0x1D, arc]) for arc in (14, 15, 19, 30))
KEY_CERT_SIGN = 4

# `key` is a COSE_Key. `path_length` is -1 unless the certificate is of a CA.
Authority = namedtuple("Authority", "signed algorithm signature issuer subject begins ends key_algorithm key "
                                    "path_length extensions")


def require(condition, problem):
    if not condition:
        raise Refused("malformed", f"an X.509 certificate has {problem}")


class Der:
    """Reads consecutive elements. At the end of a `with` block, none may be left."""

    def __init__(self, data):
        self.rest = data

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        require(error or not self.rest, "bytes after the last element")

    def has(self, tag):
        return self.rest[:1] == bytes([tag])

    def take(self, tag):
        require(self.has(tag) and len(self.rest) >= 2, f"no element with the tag {tag}")
        start, length = 2, self.rest[1]
        if length >= 0x80:
            start += length - 0x80
            length = int.from_bytes(self.rest[2:start], "big")
            require(length >= 0x80 and self.rest[2], "a length that is not in its shortest form")
        content, self.rest = self.rest[start:start + length], self.rest[start + length:]
        require(len(content) == length, "a truncated element")
        return content

    def enter(self, tag=SEQUENCE):
        return Der(self.take(tag))

    def integer(self, bits):
        content = self.take(INTEGER)
        value = int.from_bytes(content, "big", signed=True)
        require(0 <= value < 2**bits and len(content) == value.bit_length() // 8 + 1, "an invalid integer")
        return value

    def flag(self):
        content = self.take(BOOLEAN) if self.has(BOOLEAN) else b"\0"
        require(content in (b"\0", b"\xff"), "an invalid boolean")
        return content == b"\xff"

    def bits(self):
        content = self.take(BITS)
        require(content[:1] == b"\0", "a bit string that is not of whole bytes")
        return content[1:]

    def time(self):
        short = self.has(UTC_TIME)
        text = self.take(UTC_TIME if short else GENERALIZED_TIME).decode("ascii")
        if short:
            text = ("20" if text < "5" else "19") + text
        time = datetime.strptime(text, "%Y%m%d%H%M%SZ")
        require(f"{time:%Y%m%d%H%M%SZ}" == text and short == (time.year < 2050), "a time in another form")
        return timegm(time.timetuple())


@reading("X.509 certificate")
def read_authority(data):
    with Der(data) as whole:
        certificate = whole.enter()
    start = certificate.rest
    with certificate:
        with certificate.enter() as fields:
            signed = start[:len(start) - len(certificate.rest)]
            require(fields.take(VERSION) == b"\2\1\2", "another version than 3")
            fields.integer(160)
            identifier = fields.take(SEQUENCE)
            if identifier not in ALGORITHMS:
                raise Refused("wrong-kind", "an X.509 certificate is signed with neither ES256 nor Ed25519")
            issuer = fields.take(SEQUENCE)
            with fields.enter() as validity:
                period = validity.time(), validity.time()
            subject = fields.take(SEQUENCE)
            key = read_public_key(fields)
            extensions, critical = read_extensions(fields)
        require(certificate.take(SEQUENCE) == identifier, "two different signature algorithms")
        signature = read_signature(certificate.bits(), ALGORITHMS[identifier])
    path_length = read_path_length(extensions)
    if KEY_ID in extensions:
        Der(extensions[KEY_ID]).take(OCTETS)
    if critical - {KEY_ID, KEY_USAGE, BASIC_CONSTRAINTS, NAME_CONSTRAINTS}:
        raise Refused("wrong-kind", "an X.509 certificate has an unknown critical extension")
    return Authority(signed, ALGORITHMS[identifier], signature, issuer, subject, *period, *key, path_length, extensions)


def read_public_key(fields):
    with fields.enter() as info:
        kind, key = info.enter(), info.bits()
        if kind.rest == ED25519:
            require(len(key) == 32, f"an Ed25519 key of {len(key)} bytes")
            return EDDSA, ed25519_key(key)
        if kind.rest == P256:
            point = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), key).public_numbers()
            return ES256, {1: 2, -1: 1, -2: key[1:33], -3: point.y % 2 == 1}
        kind.take(OID)
        if kind.has(OID):
            kind.take(OID)
        raise Refused("wrong-kind", "an X.509 certificate has neither a P-256 nor an Ed25519 key")


def read_extensions(fields):
    values, critical = {}, set()
    if fields.rest:
        with fields.enter(EXTENSIONS) as outer:
            extensions = outer.enter()
        while extensions.rest:
            with extensions.enter() as extension:
                oid = extension.take(OID)
                require(oid not in values, "an extension twice")
                if extension.flag():
                    critical.add(oid)
                values[oid] = extension.take(OCTETS)
    return values, critical


def read_signature(data, algorithm):
    if algorithm == EDDSA:
        require(len(data) == 64, f"an Ed25519 signature of {len(data)} bytes")
        return data
    with Der(data) as outer, outer.enter() as pair:
        return pair.integer(256).to_bytes(32, "big") + pair.integer(256).to_bytes(32, "big")


def read_path_length(extensions):
    is_ca, length, usage = False, inf, b"\0\0"
    if BASIC_CONSTRAINTS in extensions:
        with Der(extensions[BASIC_CONSTRAINTS]) as outer, outer.enter() as constraints:
            is_ca, length = constraints.flag(), constraints.integer(8) if constraints.rest else inf
    if KEY_USAGE in extensions:
        with Der(extensions[KEY_USAGE]) as outer:
            usage = outer.take(BITS)
        require(len(usage) >= 2 and usage[0] < 8, "an invalid key usage")
    return length if is_ca and usage[1] & KEY_CERT_SIGN else -1


def check_issued(certificate, root, name):
    if certificate.issuer != root.subject:
        raise Refused("bad-signature", f"the {name} names another issuer than the root CA")
    verify(certificate.algorithm, root.key, certificate.signed, certificate.signature, name)
