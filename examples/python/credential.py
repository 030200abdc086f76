"""Compact certificate and revocation proof.

See docs/protocol/certificates.md, section 2.1; docs/protocol/ledger.md, sections 1.6 and 1.7.
"""

from dataclasses import dataclass
from hashlib import sha256

from encoding import CERTIFICATE, EDDSA, HEAD, Refused, Sign1, decode, ed25519_key, encode
from encoding import read_key, shaped, to_sign, verify

CLOCK_SKEW = 60
PRIVATE_CLAIM = -65537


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


def read_certificate(data):
    signed = Sign1(data, CERTIFICATE, 300, "certificate")
    form = {4: int, 5: int, 7: 16, 8: dict, 9: str, PRIVATE_CLAIM: [int, int, int]}
    claims = shaped(decode(signed.payload, 300, "certificate"), form, "certificate")
    key = read_key(shaped(claims[8], {1: dict}, "certificate")[1], "certificate")
    return Certificate(signed, claims[5], claims[4], claims[7], key, claims[9], *claims[PRIVATE_CLAIM])


def check_certificate(certificate, trust, now):
    """Checks generation and time. The signature is verified last, since it costs most."""
    if certificate.generation != trust.generation:
        old = certificate.generation < trust.generation
        raise Refused("generation-old" if old else "generation-unknown", "the certificate has other group keys")
    if now < certificate.not_before - CLOCK_SKEW:
        raise Refused("not-yet-valid", f"the certificate is valid from {certificate.not_before}")
    if now >= certificate.expires:
        raise Refused("expired", f"the certificate expired at {certificate.expires}")


def check_swarm_signature(signed, trust):
    if signed.algorithm != EDDSA:
        raise Refused("wrong-algorithm", f"the {signed.name} is not signed under the Ed25519 group key")
    signed.verify(ed25519_key(trust.group_key), trust.domain)


@dataclass(frozen=True)
class Proof:
    head: list
    algorithm: int
    signature: bytes
    word: bytes
    path: list

    @property
    def number(self):
        return self.head[0]


def read_proof(data):
    value = decode(data, 1280, "revocation proof")
    if type(value) is not list or len(value) != 5 or type(value[1]) is not int:
        raise Refused("malformed", "the revocation proof does not have the expected form")
    head, algorithm, signature, word, path = value
    shaped(head, [int, 32, int, int, int, int], "revocation proof")
    shaped([signature, word, path], [bytes, 32, bytes], "revocation proof")
    return Proof(head, algorithm, signature, word, [path[at:at + 32] for at in range(0, len(path), 32)])


def check_not_revoked(proof, index):
    """Checks that the word of the device is in the head's tree, and its bit 0."""
    words, position = proof.head[2], index // 256
    if position >= words or len(proof.path) != (words - 1).bit_length():
        raise Refused("not-listed", "the revocation proof is not about this device")
    node, place = sha256(b"\0" + position.to_bytes(4, "big") + proof.word).digest(), position
    for sibling in proof.path:
        pair = sibling + node if place & 1 else node + sibling
        node, place = sha256(b"\1" + pair).digest(), place >> 1
    if node != proof.head[1]:
        raise Refused("not-listed", "the revocation proof does not lead to the root of its head")
    if int.from_bytes(proof.word, "big") >> (index % 256) & 1:
        raise Refused("revoked", f"device {index} is revoked or held")


def check_head(proof, trust, now, newest):
    """Checks the head of the list; `newest` is the highest number that this device has seen."""
    number, _, _, issued, expires, _ = proof.head
    if proof.algorithm != EDDSA:
        raise Refused("wrong-algorithm", "the revocation head is not signed under the Ed25519 group key")
    message = to_sign(encode({1: EDDSA, 16: HEAD}), trust.domain, encode(proof.head))
    verify(EDDSA, ed25519_key(trust.group_key), message, proof.signature, "revocation head")
    if now >= expires:
        raise Refused("head-stale", f"the revocation proof expired at {expires}")
    if issued > now + CLOCK_SKEW:
        raise Refused("head-future", f"the revocation head is from {issued}; check this device's clock")
    if number < newest:
        raise Refused("head-rollback", f"the revocation head {number} is older than head {newest}, seen before")
