"""Compact certificate and revocation proof.

See docs/protocol/certificates.md, section 2.1; docs/protocol/verification.md, sections 2 and 4.
"""

import re
from collections import namedtuple
from dataclasses import dataclass
from hashlib import sha256

from clock import UNKNOWN
from encoding import BLS, CERTIFICATE, EDDSA, HEAD, Refused, Sign1, decode, ed25519_key, encode
from encoding import SIGNED, read_key, reading, shaped, to_sign, verify

CLOCK_SKEW = 60
LONGEST_GRACE = 86_400
PRIVATE_CLAIM = -65537
SCOPE = re.compile(r"geo:[0-9b-hjkmnp-z]{1,12}|grp:[a-z0-9-]+(/[a-z0-9-]+){0,7}")


@dataclass(frozen=True)
class Certificate:
    signed: Sign1
    not_before: int
    expires: int
    serial: bytes
    key: dict
    scope: str
    generation: int
    index: int
    device_class: int


@reading("certificate")
def read_certificate(data):
    signed = Sign1(data, CERTIFICATE, 300, "certificate")
    form = {4: int, 5: int, 7: 16, 8: dict, 9: str, PRIVATE_CLAIM: [int, int, range(256)]}
    claims = shaped(decode(signed.payload, 300, "certificate"), form, "certificate")
    key = read_key(shaped(claims[8], {1: dict}, "certificate")[1], "certificate")
    if claims[5] >= claims[4] or not is_scope(claims[9]):
        raise Refused("malformed", "the certificate has an empty validity period or an invalid scope")
    return Certificate(signed, claims[5], claims[4], claims[7], key, claims[9], *claims[PRIVATE_CLAIM])


def is_scope(text):
    return type(text) is str and len(text) <= 64 and SCOPE.fullmatch(text) is not None


def check_generation(generation, trust, name="certificate"):
    if generation != trust.generation:
        code = "generation-old" if generation < trust.generation else "generation-unknown"
        raise Refused(code, f"the {name} has the group keys of generation {generation}, not {trust.generation}")


def check_trust_end(trust, now):
    """A verifier that keeps running can outlive its bundle."""
    if now > trust.ends:
        raise Refused("expired", f"the trust bundle expired at {trust.ends}")


def check_validity(certificate, now):
    if now < certificate.not_before - CLOCK_SKEW:
        raise Refused("not-yet-valid", f"the certificate is valid from {certificate.not_before}")
    if now >= certificate.expires:
        raise Refused("expired", f"the certificate expired at {certificate.expires}")


def check_scope(certificate, required, exact):
    """A group has to be the required one or lie below it; an area may also be wider (docs/protocol/ledger.md, 1.3)."""
    found = certificate.scope
    if not is_scope(required):
        raise Refused("out-of-scope", f"the required scope {required!r} is not a valid scope")
    if required.startswith("geo:"):
        is_related = found.startswith(required) or required.startswith(found)
    else:
        is_related = found.startswith(required + "/")
    if found != required and (exact or not is_related):
        raise Refused("out-of-scope", f"the device belongs to {found!r}")


def check_swarm_signature(signed, trust):
    if signed.algorithm != EDDSA:
        raise Refused("wrong-algorithm", f"the {signed.name} is not signed under the Ed25519 group key")
    signed.verify(ed25519_key(trust.group_key), trust.domain)


Head = namedtuple("Head", "number root words issued expires block_number")
Proof = namedtuple("Proof", "head algorithm signature word path")


@reading("revocation proof")
def read_proof(data):
    form = [[int, 32, range(1, 2**32), int, int, int], SIGNED, bytes, 32, bytes]
    fields, algorithm, signature, word, path = shaped(decode(data, 1280, "revocation proof"), form, "revocation proof")
    head = Head(*fields)
    fits = 64 <= len(signature) <= 96 and len(path) == 32 * (head.words - 1).bit_length()
    if not fits or head.issued >= head.expires or algorithm not in (BLS, EDDSA):
        raise Refused("malformed", "the revocation proof does not have the expected form")
    return Proof(head, algorithm, signature, word, [path[at:at + 32] for at in range(0, len(path), 32)])


def is_revoked(proof, index):
    """Checks that the word of the device is in the head's tree, and returns the device's bit."""
    position = index // 256
    if position >= proof.head.words:
        raise Refused("not-listed", "the revocation proof is not about this device")
    node, place = sha256(b"\0" + position.to_bytes(4, "big") + proof.word).digest(), position
    for sibling in proof.path:
        pair = sibling + node if place & 1 else node + sibling
        node, place = sha256(b"\1" + pair).digest(), place >> 1
    if node != proof.head.root:
        raise Refused("not-listed", "the revocation proof does not lead to the root of its head")
    return int.from_bytes(proof.word, "big") >> (index % 256) & 1 == 1


def check_proof(proof, index, trust, now, memory, grace=0, received=None):
    """Checks a device's proof, and remembers its head, also one that revokes it. `now` may be UNKNOWN.

    The proof of a message has to be valid at the time at which that was `received`.
    """
    head, revoked = proof.head, is_revoked(proof, index)
    if (received or (memory.time if now == UNKNOWN else now)) >= head.expires + grace:
        raise Refused("head-stale", f"the revocation proof expired at {head.expires}")
    if now != UNKNOWN and head.issued > now + CLOCK_SKEW:
        raise Refused("head-future", f"the revocation head is from {head.issued}; check this device's clock")
    if not revoked:
        memory.check(head, received, now)
    if proof.algorithm != EDDSA:
        raise Refused("wrong-algorithm", "the revocation head is not signed under the Ed25519 group key")
    message = to_sign(encode({1: EDDSA, 16: HEAD}), trust.domain, encode(list(head)))
    verify(EDDSA, ed25519_key(trust.group_key), message, proof.signature, "revocation head")
    memory.remember(head)
    if revoked:
        raise Refused("revoked", f"device {index} is revoked or held")
