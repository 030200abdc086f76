"""Trust bundle: root certificate, certified group keys and members.

See docs/protocol/certificates.md, section 1; docs/protocol/statements.md, section 2.1.
"""

from dataclasses import dataclass
from datetime import datetime, timezone

from Cryptodome.Hash import keccak
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from encoding import COMMITTEE, Refused, Sign1, decode, shaped

MESH_EXTENSION = "1.2.840.113556.1.8000.2554.64817.37933.4410.58733.834.3333292.542243"


@dataclass(frozen=True)
class Member:
    seat: int
    account: bytes
    endpoint: str
    tls_pin: bytes
    share_key: bytes


@dataclass(frozen=True)
class Trust:
    generation: int
    group_key: bytes
    fingerprint: bytes
    domain: bytes
    mesh_id: bytes
    members: tuple


def keccak256(data):
    return keccak.new(digest_bits=256, data=data).digest()


def signing_domain(mesh_id, chain_id, anchor):
    """The EIP-712 domain separator, which is the external_aad of every signed object."""
    kind = b"EIP712Domain(string name,string version,uint256 chainId,address verifyingContract,bytes32 salt)"
    values = [keccak256(kind), keccak256(b"Swarmkeep"), keccak256(b"1"), chain_id.to_bytes(32, "big")]
    return keccak256(b"".join(values) + anchor.rjust(32, b"\0") + mesh_id)


def read_trust(bundle, pins, now):
    """Verifies a bundle from any source. `pins` are root fingerprint, mesh id, chain id and anchor of the factory."""
    content = decode(bundle, 100_000, "trust bundle")
    if type(content) is not dict or not {1, 2} <= content.keys() <= {1, 2, 3, 4} or type(content[2]) is not list:
        raise Refused("malformed", "the trust bundle does not have the expected form")
    root = read_certificate(content[1], "root certificate")
    if root.fingerprint(SHA256()) != pins.root_fingerprint:
        raise Refused("wrong-root", "the bundle belongs to another root CA")
    if not isinstance(root.public_key(), ec.EllipticCurvePublicKey):
        raise Refused("malformed", "the root CA's key is not a P-256 key")
    check_issued(root, root, "root certificate")
    check_validity(root, now, "root certificate")
    if not 1 <= len(content[2]) <= 64:
        raise Refused("malformed", "the trust bundle needs 1 to 64 certificates of group keys")

    generation = 0
    for der in content[2]:
        certificate = read_certificate(der, "certificate of the group keys")
        check_issued(certificate, root, "certificate of the group keys")
        mesh = read_mesh_extension(certificate)
        if (mesh[2], mesh[3], mesh[4]) != (pins.mesh_id, pins.chain_id, pins.anchor):
            raise Refused("wrong-mesh", "the group keys belong to another mesh")
        if mesh[7] <= generation or not isinstance(certificate.public_key(), ed25519.Ed25519PublicKey):
            raise Refused("malformed", "the group keys are not Ed25519 keys of ascending generations")
        generation = mesh[7]
    check_validity(certificate, now, "certificate of the group keys")

    return Trust(
        generation=generation,
        group_key=certificate.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw),
        fingerprint=certificate.fingerprint(SHA256()),
        domain=signing_domain(pins.mesh_id, pins.chain_id, pins.anchor),
        mesh_id=pins.mesh_id,
        members=read_members(content[3], generation) if 3 in content else (),
    )


def read_members(data, generation):
    """Reads the committee list without its signature, which is of BLS12-381.

    Connections are authenticated by the member's certificate instead, and results by the group key.
    """
    payload = decode(Sign1(data, COMMITTEE, 24_576, "committee list").payload, 24_576, "committee list")
    content = shaped(payload, {1: int, 2: int, 3: int, 4: int, 5: list}, "committee list")
    if content[1] != generation:
        raise Refused("keys-not-certified", "the root CA has not certified the committee's group keys")
    entries = [shaped(entry, [int, 20, str, 32, str, 48, 32], "committee list") for entry in content[5]]
    return tuple(Member(seat, account, endpoint, pin, key) for seat, account, endpoint, pin, _, _, key in entries)


def read_certificate(der, name):
    try:
        if len(der) > 4096:
            raise ValueError("it has more than 4096 bytes")
        certificate = x509.load_der_x509_certificate(der)
        extensions = list(certificate.extensions)
    except (ValueError, TypeError, x509.DuplicateExtension) as error:
        raise Refused("malformed", f"the {name} is not a certificate: {error}") from None
    if any(entry.critical and isinstance(entry.value, x509.UnrecognizedExtension) for entry in extensions):
        raise Refused("malformed", f"the {name} has an unknown critical extension")
    return certificate


def check_issued(certificate, root, name):
    try:
        constraints = certificate.extensions.get_extension_for_class(x509.BasicConstraints).value
        usage = certificate.extensions.get_extension_for_class(x509.KeyUsage).value
        if certificate.issuer != root.subject or not (constraints.ca and usage.key_cert_sign and usage.crl_sign):
            raise Refused("malformed", f"the {name} is not one of a CA, issued by the root")
        root.public_key().verify(certificate.signature, certificate.tbs_certificate_bytes, ec.ECDSA(SHA256()))
    except (InvalidSignature, x509.ExtensionNotFound):
        raise Refused("bad-signature", f"the {name} is not signed by the root CA") from None


def check_validity(certificate, now, name):
    time = datetime.fromtimestamp(now, timezone.utc).replace(tzinfo=None)
    if not certificate.not_valid_before <= time <= certificate.not_valid_after:
        raise Refused("expired", f"the {name} is valid from {certificate.not_valid_before} "
                      f"to {certificate.not_valid_after}; check this device's clock")


def read_mesh_extension(certificate):
    try:
        oid = x509.ObjectIdentifier(MESH_EXTENSION)
        value = certificate.extensions.get_extension_for_oid(oid).value.value
    except x509.ExtensionNotFound:
        raise Refused("malformed", "the certificate of the group keys has no mesh extension") from None
    # An OCTET STRING in DER: tag 4, then its length in one byte, or in as many as the first one says.
    header = 2 if value[1:2] < b"\x80" else 2 + (value[1] & 0x7F)
    length = value[1] if header == 2 else int.from_bytes(value[2:header], "big")
    if value[:1] != b"\x04" or header + length != len(value):
        raise Refused("malformed", "the mesh extension is not an octet string")
    content = decode(value[header:], 4096, "mesh extension")
    form = {1: 48, 2: 32, 3: int, 4: 20, 5: 20, 6: 20, 7: int}
    if type(content) is dict and 8 in content:
        form[8] = str
    return shaped(content, form, "mesh extension")
