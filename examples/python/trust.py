"""Trust bundle: root certificate, certified group keys and members.

See docs/protocol/verification.md, section 3; docs/protocol/certificates.md, section 1.
"""

import re
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from hashlib import sha256

from Cryptodome.Hash import keccak

from authority import OCTETS, Der, check_issued, read_authority
from clock import UNKNOWN, verifier_time
from credential import CLOCK_SKEW, check_generation, is_scope
from encoding import COMMITTEE, EDDSA, ES256, Refused, Sign1, decode, reading, shaped

# 1.2.840.113556.1.8000.2554.64817.37933.4410.58733.834.3333292.542243
MESH_EXTENSION = bytes.fromhex("2a864886f71401be40937a83fa3182a82da23a83ca6d864281cbb92ca18c23")
# The DER before the text of a name that has only a CN, as a UTF8String of 23 bytes.
COMMON_NAME = bytes.fromhex("3120301e06035504030c17")
CRL_ADDRESS = re.compile(r"https?://[!-~]{1,240}")
ENDPOINT = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]+):[0-9]{1,5}|")


@dataclass(frozen=True)
class Pins:
    root_fingerprint: bytes
    mesh_id: bytes
    chain_id: int
    anchor: bytes
    group_key: tuple = None  # generation, Ed25519 key and BLS key in the token
    later_root: bytes = None
    contracts: tuple = None  # ValidatorRegistry and RevocationList


@dataclass(frozen=True)
class Member:
    seat: int
    endpoint: str
    tls_pin: bytes


@dataclass(frozen=True)
class Trust:
    generation: int
    group_key: bytes
    bls_key: bytes
    fingerprint: bytes
    domain: bytes
    mesh_id: bytes
    contracts: tuple
    ends: float
    members: tuple


def keccak256(data):
    return keccak.new(digest_bits=256, data=data).digest()


def signing_domain(mesh_id, chain_id, anchor):
    """The EIP-712 domain separator, which is the external_aad of every signed object."""
    kind = b"EIP712Domain(string name,string version,uint256 chainId,address verifyingContract,bytes32 salt)"
    values = [keccak256(kind), keccak256(b"Swarmkeep"), keccak256(b"1"), chain_id.to_bytes(32, "big")]
    return keccak256(b"".join(values) + anchor.rjust(32, b"\0") + mesh_id)


def next_trust(last, bundle, pins, now=None, confirmed=None):
    """Verifies a bundle from any source, given the Trust of the `last` one, or None on a new device.

    A succession is signed with BLS12-381, so the group keys have to stay the same until the owner has `confirmed` the
    SHA-256 of the root CA's certificate for others. The committee list is not verified, so its tick must not count.
    """
    trust = read_trust(bundle, pins, now)
    known = (last.generation, last.group_key, last.bls_key) if last else pins.group_key
    if known is None and pins.later_root is not None:
        raise Refused("root-old", "the first root is replaced, and no group keys are pinned")
    if last and last.domain != trust.domain:
        raise Refused("wrong-mesh", "the bundle belongs to another mesh, chain or contract than the last one")
    contracts = last.contracts if last else pins.contracts
    if contracts and trust.contracts != contracts:
        raise Refused("wrong-mesh", "the bundle names other contracts than the known ones")
    if confirmed not in (None, trust.fingerprint):
        raise Refused("wrong-mesh", "the bundle has other group keys than the confirmed ones")
    if known not in (None, (trust.generation, trust.group_key, trust.bls_key)) and trust.fingerprint != confirmed:
        raise Refused("generation-old" if trust.generation < known[0] else "wrong-mesh",
                      f"the bundle has other group keys, of generation {trust.generation}: if the mesh's founder "
                      "confirms them, run `device.py confirm` with the fingerprint of `swarmkeep mesh certify`")
    if last and last.members and not trust.members:
        raise Refused("no-committee", "the bundle has no committee list")
    return trust


@reading("trust bundle")
def read_trust(bundle, pins, now=None):
    """Verifies a bundle by itself, which suffices only for a stored one: the root key alone can forge it.

    `now` is None for the system's time, and UNKNOWN without a clock.
    """
    now = verifier_time(now)
    content = decode(bundle, 100_000, "trust bundle")
    if type(content) is dict and 5 in content:
        raise Refused("unsupported", "this device cannot read a root history")
    optional = {key: form for key, form in {3: bytes, 4: list}.items() if type(content) is dict and key in content}
    shaped(content, {1: bytes, 2: list, **optional}, "trust bundle")
    if not all(1 <= len(content[key]) <= 64 for key in (2, 4) if key in content):
        raise Refused("malformed", "the trust bundle needs 1 to 64 certificates of group keys, and of successions")
    shaped(content[2], [bytes] * len(content[2]), "trust bundle")
    sizes = [(der, 4096) for der in (content[1], *content[2])] + ([(content[3], 24_576)] if 3 in content else [])
    if not all(1 <= len(part) <= limit for part, limit in sizes):
        raise Refused("malformed", "a part of the trust bundle is empty or too long")
    if sha256(content[1]).digest() != pins.root_fingerprint:
        raise Refused("wrong-mesh", "the bundle belongs to another root CA")
    root = read_authority(content[1])
    if root.key_algorithm != ES256 or root.path_length < 1:
        raise Refused("wrong-kind", "the root certificate is not that of a CA with a P-256 key")
    check_issued(root, root, "root certificate")

    certified = [read_cross_certificate(der, root) for der in content[2]]
    generation = -1
    for certificate, mesh in certified:
        if mesh[7] <= generation:
            raise Refused("malformed", "the group keys are not of ascending generations")
        if mesh[2] != pins.mesh_id:
            raise Refused("wrong-mesh", "the group keys belong to another mesh")
        generation = mesh[7]
    if (mesh[3], mesh[4]) != (pins.chain_id, pins.anchor):
        raise Refused("wrong-mesh", "the group keys belong to another chain or contract")
    for succession in content.get(4, ()):
        if shaped(succession, [int, int, 48, 32, int, 96], "succession")[0] > generation:
            raise Refused("keys-not-certified", "the root CA has not certified the committee's group keys")
    if now != UNKNOWN:
        check_period(root, now, "root certificate")
        check_period(certificate, now, "certificate of the group keys")

    trust = Trust(
        generation=generation,
        group_key=certificate.key[-2],
        bls_key=mesh[1],
        fingerprint=sha256(content[2][-1]).digest(),
        domain=signing_domain(pins.mesh_id, pins.chain_id, pins.anchor),
        mesh_id=pins.mesh_id,
        contracts=(mesh[5], mesh[6]),
        ends=min(root.ends, certificate.ends),
        members=(),
    )
    return replace(trust, members=read_members(content[3], trust)) if 3 in content else trust


def read_members(data, trust):
    """Reads the committee list without its signature, which is of BLS12-381.

    Anybody can have forged the list, so it says only where to ask. The group key authenticates the answers.
    """
    payload = decode(Sign1(data, COMMITTEE, 24_576, "committee list").payload, 24_576, "committee list")
    content = shaped(payload, {1: int, 2: int, 3: int, 4: int, 5: list}, "committee list")
    entries = [shaped(entry, [range(1, 33), 20, str, 32, str, 48, 32], "committee list") for entry in content[5]]
    seats = [entry[0] for entry in entries]
    texts = (len(endpoint) <= 255 and ENDPOINT.fullmatch(endpoint) and (scope == "" or is_scope(scope))
             for _, _, endpoint, _, scope, _, _ in entries)
    if not seats or seats != sorted(set(seats)) or not all(texts):
        raise Refused("malformed", "the committee list has invalid seats, endpoints or scopes")
    check_generation(content[1], trust, "committee list")
    return tuple(Member(seat, endpoint, pin) for seat, _, endpoint, pin, *_ in entries)


def read_cross_certificate(der, root):
    name = "certificate of the group keys"
    certificate = read_authority(der)
    if certificate.key_algorithm != EDDSA or certificate.path_length != 0:
        raise Refused("wrong-kind", f"the {name} is not that of a CA with an Ed25519 key and path length 0")
    mesh = read_mesh_extension(certificate)
    if certificate.subject != COMMON_NAME + f"Swarmkeep mesh {mesh[2].hex()[:8]}".encode():
        raise Refused("malformed", f"the {name} has another subject than its mesh's name")
    check_issued(certificate, root, name)
    return certificate, mesh


def check_period(certificate, now, name):
    if not certificate.begins - CLOCK_SKEW <= now <= certificate.ends:
        begins, ends = (datetime.fromtimestamp(time, UTC) for time in (certificate.begins, certificate.ends))
        raise Refused("expired" if now > certificate.ends else "not-yet-valid",
                      f"the {name} is valid from {begins} to {ends}; check this device's clock")


def read_mesh_extension(certificate):
    if MESH_EXTENSION not in certificate.extensions:
        raise Refused("malformed", "the certificate of the group keys has no mesh extension")
    with Der(certificate.extensions[MESH_EXTENSION]) as value:
        content = decode(value.take(OCTETS), 4096, "mesh extension")
    form = {1: 48, 2: 32, 3: range(2**64), 4: 20, 5: 20, 6: 20, 7: int}
    if type(content) is dict and 8 in content:
        form[8] = str
    if 8 in shaped(content, form, "mesh extension") and not CRL_ADDRESS.fullmatch(content[8]):
        raise Refused("malformed", "the mesh extension has an invalid CRL address")
    return content
