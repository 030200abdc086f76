"""Reads a join token, and derives the ticket and the key of its code (docs/protocol/agent.md, section 2)."""

import re
from base64 import urlsafe_b64decode
from collections import namedtuple
from hashlib import sha256

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from nacl.signing import SigningKey

from credential import is_scope
from encoding import Refused, decode, reading, shaped
from trust import Pins, keccak256

PREFIX, LONGEST = "skjoin1_", 12_000
CODE = re.compile(r"[0-9]{1,10}\.[0-9a-z-]{31}[0-9a-f]{4}")
TIME, SECONDS, KEYS = range(2**40 + 1), range(1, 2**32), [48, 32]
FORM = {
    "serial_number": str, "issued": TIME, "code": [str, TIME], "index": int,
    "enrolment": [int, int, 32, int, int, 32, range(1, 3), bytes, range(256), bytes],
    "scope": str, "lifetime": SECONDS, "period": SECONDS, "addresses": list, "mesh_id": 32, "chain_id": range(2**64),
    "anchor": 20, "registry": 20, "revocation_list": 20, "root": 32, "later_root": 32, "generation": int, "keys": KEYS,
    "previous": [KEYS, TIME],
}
OPTIONAL = ("code", "registry", "revocation_list", "later_root", "previous")


class Token(namedtuple("Token", FORM)):
    @property
    def device_class(self):
        return self.enrolment[8]

    @property
    def pins(self):
        bls, ed25519 = self.keys
        contracts = self.registry and self.revocation_list and (self.registry, self.revocation_list)
        return Pins(self.root, self.mesh_id, self.chain_id, self.anchor, (self.generation, ed25519, bls),
                    self.later_root, contracts)


def read_token(text):
    """Returns the only token in a text. Errors never quote the text, which is secret."""
    found = re.findall(PREFIX + r"[\w.]*", text, re.ASCII)
    if len(found) != 1 or len(found[0]) > LONGEST:
        raise Refused("bad-join-token", "the text has to have one token of `swarmkeep fleet add`")
    if not has_check_digits(found[0], 8):
        raise Refused("join-token-cut", "the token is cut or mistyped: copy it again, as one line")
    try:
        return read_content(found[0][len(PREFIX):-8])
    except Refused:
        raise Refused("bad-join-token", "the token's content is malformed: request another token") from None


def has_check_digits(text, count):
    return sha256(text[:-count].encode()).hexdigest()[:count] == text[-count:]


@reading("token")
def read_content(text):
    content = decode(urlsafe_b64decode(text.replace(".", "-") + "=="), LONGEST, "token")
    token = Token(*shaped(content, list, "token"))
    for name, value in token._asdict().items():
        if value is not None or name not in OPTIONAL:
            shaped(value, FORM[name], "token")
    conditions = (
        re.fullmatch(r"[^\r\n]{1,256}", token.serial_number),
        token.code is None or CODE.fullmatch(token.code[0]) and has_check_digits(token.code[0], 4),
        is_scope(token.scope),
        len(token.addresses) <= 24 and all(type(address) is str and address for address in token.addresses),
        is_listed(token),
    )
    if not all(conditions):
        raise Refused("malformed", "the token has an invalid item")
    return token


def is_listed(token):
    """Follows the manifest's path (docs/protocol/ledger.md, section 1.5). With a code, it is that of the first entry."""
    _, _, root, base, count, salt, key_type, key, device_class, path = token.enrolment
    index = base if token.code else token.index
    if not base <= index < base + count or len(key) != {1: 32, 2: 33}[key_type]:
        return False
    node = keccak256(b"\0" + index.to_bytes(8, "big") + salt + bytes([key_type]) + key + bytes([device_class]))
    place = index - base
    while count > 1:
        if place ^ 1 < count:  # An odd last node has no sibling.
            sibling, path = shaped(path[:32], 32, "path"), path[32:]
            node = keccak256(b"\1" + (sibling + node if place & 1 else node + sibling))
        place, count = place // 2, (count + 1) // 2
    return node == root and not path


def derive_from_code(token):
    """Returns the ticket, which names the code, and the key that signs a join. The code itself is never sent."""
    derived = HKDF(SHA256(), 48, token.mesh_id, b"swarmkeep/first-boot/v1").derive(token.code[0].encode())
    return derived[32:].hex(), SigningKey(HKDF(SHA256(), 32, None, b"swarmkeep/manifest-key/v1").derive(derived[:32]))
