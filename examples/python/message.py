"""Verification of a signed message, with the revocation proof that it contains.

See docs/protocol/certificates.md, section 2.5.
"""

import cbor2

from credential import CLOCK_SKEW, check_certificate, check_head, check_not_revoked, check_swarm_signature
from credential import read_certificate, read_proof
from encoding import Refused, decode, shaped, to_sign, verify
from presentation import contains

MESSAGE, CERTIFICATE, PROOF = 65070, -65537, -65538


def verify_message(data, trust, audience, scope, received, maximum_age=86_400):
    """Returns the signer's certificate, the message's id and its content. The caller refuses ids that it has seen.

    `received` is the time of receipt by the verifier's own clock.
    """
    tagged = decode(data, 2**20 + 2560, "message")
    if type(tagged) is not cbor2.CBORTag or tagged.tag != 18:
        raise Refused("malformed", "the message is not a COSE_Sign1")
    protected, others, content, signature = shaped(tagged.value, [bytes, dict, bytes, 64], "message")
    form = {1: object, 4: 16, 15: {3: str, 6: int, 7: 16}, 16: int}
    header = decode(protected, 1024, "message")
    if type(header) is not dict or header.get(16) != MESSAGE:
        raise Refused("wrong-kind", "this is not a message")
    shaped({**header, 1: object()}, form, "message")  # `verify` checks the algorithm, a negative number
    if PROOF not in others:
        raise Refused("proof-missing", "the message has no revocation proof")
    shaped(others, {CERTIFICATE: bytes, PROOF: bytes}, "message")
    certificate, proof = read_certificate(others[CERTIFICATE]), read_proof(others[PROOF])
    intended, signed_at, message_id = (header[15][claim] for claim in (3, 6, 7))

    if intended != audience:
        raise Refused("wrong-audience", f"the message is for {intended!r}")
    if not (contains(certificate.scope, scope) or contains(scope, certificate.scope)):
        raise Refused("out-of-scope", f"the device belongs to {certificate.scope!r}")
    if header[4] != certificate.serial:
        raise Refused("wrong-certificate", "the message was signed with another certificate")
    verify(header.get(1), certificate.key, to_sign(protected, trust.domain, content), signature, "message")
    check_certificate(certificate, trust, signed_at)
    check_swarm_signature(certificate.signed, trust)
    if signed_at > received + CLOCK_SKEW:
        raise Refused("message-future", f"the message was signed at {signed_at}, after its receipt")
    if signed_at < received - maximum_age:
        raise Refused("message-stale", f"the message was signed at {signed_at}, too long before its receipt")
    check_head(proof, trust, received, newest=0)
    check_not_revoked(proof, certificate.index)
    return certificate, message_id, content
