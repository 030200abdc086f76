"""Answers a challenge, and judges the answer of another device offline (docs/protocol/certificates.md, section 2.1)."""

from hashlib import sha256

from credential import check_certificate, check_head, check_not_revoked, check_swarm_signature
from credential import read_certificate, read_proof
from encoding import PRESENTATION, Refused, Sign1, decode, encode, shaped, sign1


def answer(certificate, proof, key, domain, challenge, audience):
    payload = encode([challenge, sha256(certificate).digest(), audience])
    return encode([certificate, proof, sign1(PRESENTATION, payload, domain, key)])


def judge(presentation, trust, challenge, audience, scope, now, newest_head=0):
    """Returns certificate and proof of a device that is who it claims to be, or raises the first reason against it.

    The caller stores the number of the proof's head, and passes the highest one the next time.
    """
    parts = shaped(decode(presentation, 2560, "presentation"), [bytes, bytes, bytes], "presentation")
    certificate, proof = read_certificate(parts[0]), read_proof(parts[1])
    signed = Sign1(parts[2], PRESENTATION, 640, "answer")
    answered = shaped(decode(signed.payload, 640, "answer"), [bytes, 32, str], "answer")
    if answered[0] != challenge:
        raise Refused("wrong-challenge", "the answer is for another challenge")
    if answered[1] != sha256(parts[0]).digest():
        raise Refused("wrong-certificate", "the answer is for another certificate")
    if answered[2] != audience:
        raise Refused("wrong-audience", f"the answer is for {answered[2]!r}")
    check_certificate(certificate, trust, now)
    if not (contains(certificate.scope, scope) or contains(scope, certificate.scope)):
        raise Refused("out-of-scope", f"the device belongs to {certificate.scope!r}")
    check_not_revoked(proof, certificate.index)
    signed.verify(certificate.key, trust.domain)
    check_swarm_signature(certificate.signed, trust)
    check_head(proof, trust, now, newest_head)
    return certificate, proof


def contains(outer, inner):
    """Scopes of docs/protocol/ledger.md, section 1.3: a prefix for `geo:`, a folder for `grp:`."""
    if outer == inner:
        return True
    return inner.startswith(outer if outer.startswith("geo:") else outer + "/")
