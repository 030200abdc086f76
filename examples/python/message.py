"""Verification of a signed message (docs/protocol/verification.md, section 5)."""

from clock import checked_seconds, clock_time
from credential import CLOCK_SKEW, check_generation, check_proof, check_scope, check_swarm_signature, check_validity
from credential import LONGEST_GRACE, check_trust_end, read_certificate, read_proof
from encoding import EDDSA, ES256, SIGNED, Refused, decode, decode_sign1, shaped, to_sign, verify

MESSAGE, CERTIFICATE, PROOF = 65070, -65537, -65538


def levels(value):
    """Counts how deeply arrays and maps are nested."""
    count, layer = 0, [value]
    while layer := [one for one in layer if type(one) in (list, dict)]:
        count, layer = count + 1, [item for one in layer for item in (one.values() if type(one) is dict else one)]
    return count


def verify_message(data, trust, audience, scope, received, memory, maximum_age=86_400, *, now=None, own_proof=None,
                   grace=0, exact_scope=False):
    """Returns the signer's certificate, the message's id and its content. The caller refuses ids that it has seen.

    `now` is None for the system's time. `received` is the time of receipt by the verifier's own clock, or None for
    `now`. `own_proof` replaces the revocation proof in the message.
    """
    now = clock_time(now)
    received = now if received is None else checked_seconds(received, "received", now + CLOCK_SKEW)
    grace, maximum_age = checked_seconds(grace, "grace", LONGEST_GRACE), checked_seconds(maximum_age, "maximum_age")
    check_trust_end(trust, now)
    parts = decode_sign1(data, 2**20 + 2560, "message")
    protected, others, content, signature = shaped(parts, [bytes, dict, bytes, bytes], "message")
    header = shaped(decode(protected, 1024, "message"), dict, "message")
    if levels(header) > 8 or levels(others) > 1:
        raise Refused("malformed", "a header of the message is nested too deeply")
    if type(header.get(16)) is int and header[16] != MESSAGE:
        raise Refused("wrong-kind", "this is not a message")
    shaped(header, {1: SIGNED, 4: 16, 15: {3: str, 6: int, 7: 16}, 16: int}, "message")
    shaped(others, {CERTIFICATE: bytes, PROOF: bytes} if PROOF in others else {CERTIFICATE: bytes}, "message")
    intended, signed_at, message_id = (header[15][claim] for claim in (3, 6, 7))
    fits = len(signature) == 64 and 1 <= len(intended.encode()) <= 255 and len(content) <= 2**20
    if not fits or header[1] not in (EDDSA, ES256) or (PROOF in others and not 1 <= len(others[PROOF]) <= 1280):
        raise Refused("malformed", "the message does not have the expected form")
    certificate = read_certificate(others[CERTIFICATE])

    if intended != audience:
        raise Refused("wrong-audience", f"the message is for {intended!r}")
    check_generation(certificate.generation, trust)
    check_scope(certificate, scope, exact_scope)
    if header[4] != certificate.serial:
        raise Refused("wrong-certificate", "the message was signed with another certificate")
    verify(header[1], certificate.key, to_sign(protected, trust.domain, content), signature, "message")
    check_swarm_signature(certificate.signed, trust)
    if signed_at > received + CLOCK_SKEW:
        raise Refused("message-future", f"the message was signed at {signed_at}, after its receipt")
    if signed_at < received - maximum_age:
        raise Refused("message-stale", f"the message was signed at {signed_at}, too long before its receipt")
    check_validity(certificate, signed_at)
    if own_proof is None and PROOF not in others:
        raise Refused("proof-missing", "the message has no revocation proof")
    proof = read_proof(others[PROOF] if own_proof is None else own_proof)
    if received >= proof.head.expires + grace:
        raise Refused("head-stale", f"the revocation proof expired at {proof.head.expires}")
    check_proof(proof, certificate.index, trust, max(received, now), memory, grace, received)
    return certificate, message_id, content
