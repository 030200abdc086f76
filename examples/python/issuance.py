"""The request for a certificate through one member, and the checks of its answer (docs/protocol/small-devices.md)."""

from collections import namedtuple
from hashlib import sha256

from credential import CLOCK_SKEW, check_generation, check_swarm_signature, check_validity, read_certificate
from encoding import EDDSA, REQUEST, Refused, decode, ed25519_key, encode, reading, shaped, sign1
from join_token import derive_from_code

JOIN, RENEW = 1, 2

# The stored certificate, and the counter: a period, and the first k that is not used in it.
Identity = namedtuple("Identity", "certificate period k", defaults=(None, 0, 0))


def certificate_request(kind, token, identity, key, trust, coordinator, not_before, further=()):
    """Returns the signed request. `further` has optional entries, such as {16: []} for the X.509 form."""
    own_key, signer = ed25519_key(bytes(key.verify_key)), key
    fields = {
        1: kind, 2: token.index, 3: identity.period, 4: identity.k, 5: not_before, 6: not_before + token.lifetime,
        7: token.scope, 8: own_key, 9: EDDSA,
        10: sha256(encode(["swarmkeep/small-device/v1", coordinator.tls_pin])).digest(), **dict(further),
    }
    if kind == RENEW:
        fields[12] = identity.certificate
    else:
        fields[11], fields[13] = list(token.enrolment), 1
        if token.code:
            fields[19], signer = derive_from_code(token)
            fields[11][6:8] = 1, bytes(signer.verify_key)
            subject = token.mesh_id + encode({**fields, 21: bytes(64)})
            fields[21] = key.sign(sha256(b"swarmkeep/request-proof/v1" + subject).digest()).signature
    return sign1(REQUEST, encode(fields), trust.domain, signer)


@reading("answer")
def next_identity(answer, token, identity, own_key, trust, now):
    """Returns the Identity to store, if the answer has a new certificate of this device for the COSE_Key `own_key`."""
    period, k, compact, x509, *_hints = items = shaped(decode(answer, 4608, "answer"), list, "answer")
    shaped([period, k, compact], [int, range(2**32), bytes], "answer")
    if len(items) != 7 or x509 is not None and not 1 <= len(shaped(x509, bytes, "answer")) <= 4096:
        raise Refused("malformed", "the answer does not have the expected form")
    certificate = read_certificate(compact)
    check_generation(certificate.generation, trust)
    check_validity(certificate, now)
    check_swarm_signature(certificate.signed, trust)

    numbers = token.index.to_bytes(8, "big") + period.to_bytes(8, "big") + k.to_bytes(4, "big")
    checks = {
        "counter": k == (identity.k if period == identity.period else 0),
        "serial": certificate.serial == sha256(b"swarmkeep/serial/v1" + token.mesh_id + numbers).digest()[:16],
        "key": certificate.key == own_key,
        "scope": certificate.scope == token.scope,
        "index": certificate.index == token.index,
        "class": certificate.device_class == token.device_class,
        "lifetime": certificate.expires - certificate.not_before <= token.lifetime,
        "start": certificate.not_before >= earliest_start(identity, trust, now),
    }
    for field, is_right in checks.items():
        if not is_right:
            raise Refused("wrong-certificate", f"the certificate does not have the requested {field}")
    return Identity(compact, period, k + 1)


def earliest_start(identity, trust, now):
    """A new certificate has to begin after the stored one, so that a replayed answer cannot pass as a renewal."""
    stored = identity.certificate and read_certificate(identity.certificate)
    counts = stored and stored.generation >= trust.generation and stored.not_before <= now + CLOCK_SKEW
    return stored.not_before + 1 if counts else 0
