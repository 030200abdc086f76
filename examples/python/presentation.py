"""Answers a challenge, and judges the answer of another device offline (docs/protocol/verification.md, section 4)."""

from contextlib import suppress
from hashlib import sha256

from clock import UNKNOWN, checked_seconds, verifier_time
from credential import check_generation, check_proof, check_scope, check_swarm_signature, check_validity
from credential import LONGEST_GRACE, check_trust_end, is_revoked, read_certificate, read_proof
from encoding import PRESENTATION, Refused, Sign1, decode, encode, shaped, sign1


def answer(certificate, proof, key, domain, challenge, audience):
    payload = encode([challenge, sha256(certificate).digest(), audience])
    return encode([certificate, proof, sign1(PRESENTATION, payload, domain, key)])


def judge(presentation, trust, challenge, audience, scope, now, memory, grace=0, exact_scope=False):
    """Returns certificate and proof of a device that is who it claims to be, or raises the first reason against it.

    `now` is None for the system's time, and UNKNOWN without a clock. `memory` is the device's one HeadMemory.
    """
    now, grace = verifier_time(now), checked_seconds(grace, "grace", LONGEST_GRACE)
    if now != UNKNOWN:
        check_trust_end(trust, now)
    parts = shaped(decode(presentation, 2560, "presentation"), [bytes, bytes, bytes], "presentation")
    if not all(0 < len(part) <= limit for part, limit in zip(parts, (300, 1280, 640))):
        raise Refused("malformed", "a part of the presentation is empty or too long")
    certificate, proof = read_certificate(parts[0]), read_proof(parts[1])
    signed = Sign1(parts[2], PRESENTATION, 640, "answer")
    answered = shaped(decode(signed.payload, 640, "answer"), [bytes, 32, str], "answer")
    if not 16 <= len(answered[0]) <= 64 or len(answered[2].encode()) > 255:
        raise Refused("malformed", "the answer's challenge or audience has an invalid length")
    if answered[0] != challenge:
        raise Refused("wrong-challenge", "the answer is for another challenge")
    if answered[1] != sha256(parts[0]).digest():
        raise Refused("wrong-certificate", "the answer is for another certificate")
    if answered[2] != audience:
        raise Refused("wrong-audience", f"the answer is for {answered[2]!r}")
    check_generation(certificate.generation, trust)
    if now != UNKNOWN:
        check_validity(certificate, now)
    check_scope(certificate, scope, exact_scope)
    if is_revoked(proof, certificate.index):
        with suppress(Refused):  # Remember a valid head, so that the device cannot go back to an older proof.
            check_proof(proof, certificate.index, trust, now, memory, grace)
        raise Refused("revoked", f"device {certificate.index} is revoked or held")
    signed.verify(certificate.key, trust.domain)
    check_swarm_signature(certificate.signed, trust)
    check_proof(proof, certificate.index, trust, now, memory, grace)
    if now == UNKNOWN and memory.time >= certificate.expires:
        raise Refused("expired", f"the certificate expired at {certificate.expires}")
    return certificate, proof
