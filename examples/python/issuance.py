"""Requests a certificate from t validators, and combines their signature shares.

See docs/protocol/certificates.md, section 3.
"""

from hashlib import sha256

from connection import Answered, Connection
from credential import PRIVATE_CLAIM, check_swarm_signature, read_certificate
from encoding import CERTIFICATE, EDDSA, REQUEST, Refused, decode, ed25519_key, encode, packed, shaped, sign1, to_sign
from frost import combine

ENROL, RENEW = 1, 2
IDENTITY_KEY = 1
ROUNDS = 8


def quorum(seats):
    """Returns f and t of docs/protocol/statements.md, section 1."""
    faulty = (seats - 1) // 3
    return faulty, (seats + faulty) // 2 + 1


def claims(order, key, device_class, trust):
    """The certificate's payload, which each validator builds from the request too."""
    numbers = order["index"].to_bytes(8, "big") + order["period"].to_bytes(8, "big") + order["k"].to_bytes(4, "big")
    serial = sha256(b"swarmkeep/serial/v1" + trust.mesh_id + numbers).digest()[:16]
    return encode({
        4: order["expires"], 5: order["notBefore"], 7: serial, 8: {1: key}, 9: order["scope"],
        PRIVATE_CLAIM: [trust.generation, order["index"], device_class],
    })


def request_certificate(order, identity, device_class, key, trust, save):
    """Returns the certificate that `order` describes, signed under the Ed25519 group key.

    `identity` has the fields of the request that prove who asks. `save` stores the order before it is sent: the same
    order yields the same certificate again, while another one would count against the device's quota.
    """
    faulty, needed = quorum(len(trust.members))
    cose_key = ed25519_key(bytes(key.verify_key))
    excluded = {}
    for _ in range(ROUNDS):
        save(order)
        members = [member for member in trust.members if member.endpoint and member.seat not in excluded]
        calls, refusals = [], []
        try:
            for member in members:
                if len(calls) == needed:
                    break
                try:
                    calls.append(commit(order, identity, key, cose_key, trust, member))
                except Refused as reason:
                    refusals.append(reason)
            if len(calls) == needed:
                protected, payload = encode({1: EDDSA, 16: CERTIFICATE}), claims(order, cose_key, device_class, trust)
                signature, failed = sign(calls, to_sign(protected, trust.domain, payload), trust)
                if not failed:
                    certificate = packed(protected, payload, signature)
                    check_swarm_signature(read_certificate(certificate).signed, trust)
                    return certificate
                excluded.update(failed)
                continue
        finally:
            for call in calls:
                call[1].close()
        if not correct(order, refusals, faulty):
            reasons = "; ".join(str(reason) for reason in [*refusals, *excluded.values()])
            raise Refused("no-quorum", f"{len(calls)} of {needed} validators agreed: {reasons}")
    raise Refused("no-quorum", f"no certificate after {ROUNDS} rounds")


def commit(order, identity, key, cose_key, trust, member):
    """Sends the request to one validator, bound to its connection, and returns its commitments."""
    connection = Connection(member.endpoint, trust, member)
    try:
        payload = {
            2: order["index"], 3: order["period"], 4: order["k"], 5: order["notBefore"], 6: order["expires"],
            7: order["scope"], 8: cose_key, 9: EDDSA, 10: connection.binding, **identity,
        }
        body = connection.request("POST", "/v1/issue", sign1(REQUEST, encode(payload), trust.domain, key))
        seat, session, hiding, binding = shaped(decode(body, 1024, "response"), [int, 16, 32, 32], "response")
        if seat != member.seat:
            raise Refused("malformed", f"{member.endpoint} answered for another seat")
        return member, connection, session, [seat, hiding, binding]
    except Refused:
        connection.close()
        raise


def sign(calls, message, trust):
    """Second round: returns the signature, and the reason against each seat that prevented it."""
    commitments = sorted(commitment for _, _, _, commitment in calls)
    shares, failed = {}, {}
    for member, connection, session, _ in calls:
        try:
            body = connection.request("POST", "/v1/frost/sign", encode([session, commitments]))
            _, shares[member.seat], _ = shaped(decode(body, 1024, "share"), [int, 32, 64], "share")
        except Refused as reason:
            failed[member.seat] = reason
    if failed:
        return None, failed
    keys = {member.seat: member.share_key for member, _, _, _ in calls}
    signature, invalid = combine(message, trust.group_key, commitments, shares, keys)
    return signature, {seat: Refused("bad-signature", f"seat {seat} sent an invalid share") for seat in invalid}


def correct(order, refusals, faulty):
    """Adapts the order if more than f validators give the same reason; fewer may lie."""
    for code, field, detail in (("wrong-period", "period", "current"), ("serial-taken", "k", "next")):
        values = [reason.details.get(detail) for reason in refusals
                  if isinstance(reason, Answered) and reason.code == code]
        values = sorted(value for value in values if type(value) is int and 0 <= value < 2**32)
        if len(values) > faulty:
            order[field] = values[0]
            if field == "period":
                order["k"] = 0
            return True
    return False
