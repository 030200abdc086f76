"""Adds the shares of a FROST(Ed25519, SHA-512) signature (RFC 9591). All inputs are public."""

from hashlib import sha512

from nacl.bindings import crypto_core_ed25519_add as add
from nacl.bindings import crypto_scalarmult_ed25519_base_noclamp as multiply_base
from nacl.bindings import crypto_scalarmult_ed25519_noclamp as multiply

from encoding import reading

ORDER = 2**252 + 27742317777372353535851937790883648493
CONTEXT = b"FROST-ED25519-SHA512-v1"


def scalar(number):
    return (number % ORDER).to_bytes(32, "little")


def hashed(*parts):
    return int.from_bytes(sha512(b"".join(parts)).digest(), "little")


@reading("commitment or share of a validator")
def combine(message, group_key, commitments, shares, share_keys):
    """Returns the signature, and the seats whose share is invalid.

    `commitments` has (seat, hiding, binding) by ascending seat; `shares` and `share_keys` are by seat.
    """
    listed = b"".join(scalar(seat) + hiding + binding for seat, hiding, binding in commitments)
    prefix = group_key + sha512(CONTEXT + b"msg" + message).digest() + sha512(CONTEXT + b"com" + listed).digest()
    nonces = {}
    for seat, hiding, binding in commitments:
        factor = hashed(CONTEXT, b"rho", prefix, scalar(seat))
        nonces[seat] = add(hiding, multiply(scalar(factor), binding))

    total = None
    for nonce in nonces.values():
        total = nonce if total is None else add(total, nonce)
    challenge = hashed(total, group_key, message)

    invalid = []
    for seat, nonce in nonces.items():
        weight = challenge * coefficient(seat, nonces)
        expected = add(nonce, multiply(scalar(weight), share_keys[seat]))
        if multiply_base(shares[seat]) != expected:
            invalid.append(seat)
    return total + scalar(sum(int.from_bytes(share, "little") for share in shares.values())), invalid


def coefficient(seat, seats):
    """Lagrange coefficient of a seat for interpolation at zero."""
    result = 1
    for other in seats:
        if other != seat:
            result = result * other * pow(other - seat, -1, ORDER) % ORDER
    return result
