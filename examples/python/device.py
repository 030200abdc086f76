#!/usr/bin/env python3
"""A device of a Swarmkeep mesh: python3 device.py --help"""

import argparse
import json
import os
import random
import sys
import time
from contextlib import contextmanager
from pathlib import Path

from nacl.signing import SigningKey

from clock import UNKNOWN
from connection import ask
from credential import check_generation, check_proof, check_validity, read_certificate, read_proof
from encoding import Refused, decode, ed25519_key, encode
from heads import HeadMemory
from issuance import JOIN, RENEW, Identity, certificate_request, earliest_start, next_identity
from join_token import Token, read_token
from presentation import answer, judge
from trust import next_trust, read_trust

# Members accept a request for 60 s.
REQUEST_SECONDS = 50
KEPT_ADDRESSES = 24


def shuffled(servers):
    """A fixed order would let the first server use up the time of every attempt."""
    return random.sample(servers, len(servers))


class Failures(list):
    """The reasons why the servers that were asked in turn did not help."""

    @contextmanager
    def noting(self, address):
        try:
            yield
        except Refused as reason:
            self.append(f"{address}: {reason}")

    def refusal(self, code):
        return Refused(code, "; ".join(self) or "this device knows no validator")


class Device:
    """The device's folder. Each file is replaced as a whole, so that a crash leaves the old or the new one."""

    def __init__(self, folder):
        self.folder = Path(folder)

    def read(self, name, remedy):
        try:
            return (self.folder / name).read_bytes()
        except FileNotFoundError:
            raise Refused("not-ready", f"{self.folder / name} is missing: {remedy}") from None

    def write(self, name, data):
        temporary = self.folder / f"{name}.new"
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(self.folder / name)

    def has(self, name):
        return (self.folder / name).exists()

    @property
    def key(self):
        """The device's key, which is created at the first use."""
        if not self.has("key"):
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            self.write("key", bytes(SigningKey.generate()))
        return SigningKey((self.folder / "key").read_bytes())

    def load(self):
        """Returns the Token and the Identity, which share a file so that they change together."""
        token, identity = decode(self.read("state.cbor", "run `device.py join`"), 20_000, "device's state")
        return Token(*token), Identity(*identity)

    def store(self, token, identity):
        self.write("state.cbor", encode([list(token), list(identity)]))

    @property
    def heads(self):
        newest = json.loads((self.folder / "head").read_text()) if self.has("head") else None
        return HeadMemory(newest, lambda value: self.write("head", json.dumps(value).encode()))

    def trust(self):
        return read_trust(self.read("bundle.cbor", "run `device.py join`"), self.load()[0].pins)

    def known_trust(self, token):
        """The stored bundle names the trusted keys even after it has expired, unless the token has later ones."""
        known = self.has("bundle.cbor") and read_trust((self.folder / "bundle.cbor").read_bytes(), token.pins, UNKNOWN)
        return known if known and known.generation >= token.generation else None

    def bundles(self, token, failures, confirmed=None):
        """Yields the bundle of each known address with its Trust, if its group keys are those that this device knows."""
        known = self.known_trust(token)
        for address in shuffled(token.addresses):
            with failures.noting(address):
                data = ask(address, f"/v1/bundle?from={(known or token).generation}")
                trust = next_trust(known, data, token.pins, time.time(), confirmed)
                if not trust.members:
                    raise Refused("no-committee", "the bundle has no committee list")
                yield data, trust

    def keep_bundle(self, token, data, trust):
        known = self.known_trust(token)
        if known is None or known.group_key != trust.group_key:
            # A thief of the previous keys can have given its heads any date.
            (self.folder / "head").unlink(missing_ok=True)
        self.write("bundle.cbor", data)

    def confirm(self, fingerprint):
        (token, _), failures = self.load(), Failures()
        for data, trust in self.bundles(token, failures, fingerprint):
            self.keep_bundle(token, data, trust)
            return trust
        raise failures.refusal("no-bundle")

    def certify(self, kind):
        """Asks the members of each bundle in turn. Only a verified certificate changes the folder."""
        (token, identity), key, now = self.load(), self.key, int(time.time())
        if kind == RENEW and identity.certificate is None:
            raise Refused("not-ready", "this device has no certificate: run `device.py join`")
        failures, asked = Failures(), set()
        for data, trust in self.bundles(token, failures):
            members = [member for member in trust.members if member.endpoint and member not in asked]
            asked.update(members)
            start = max(now, earliest_start(identity, trust, now))
            for member in shuffled(members):
                if time.time() > now + REQUEST_SECONDS:
                    raise failures.refusal("no-certificate")
                with failures.noting(member.endpoint):
                    request = certificate_request(kind, token, identity, key, trust, member, start)
                    identity = next_identity(ask(member.endpoint, "/v1/certificate", request), token, identity,
                                             ed25519_key(bytes(key.verify_key)), trust, time.time())
                    self.keep_bundle(token, data, trust)
                    # A forged committee list must not replace the known addresses, so a certificate adds only one.
                    addresses = list(dict.fromkeys([member.endpoint, *token.addresses]))[:KEPT_ADDRESSES]
                    self.store(token._replace(code=None, addresses=addresses), identity)
                    return read_certificate(identity.certificate)
        raise failures.refusal("no-certificate")

    def join(self, text):
        token, public_key = read_token(text), bytes(self.key.verify_key)
        stored, identity = self.load() if self.has("state.cbor") else (token, Identity())
        if (stored.mesh_id, stored.index) != (token.mesh_id, token.index) and self.has("bundle.cbor"):
            raise Refused("join-token-foreign", f"{self.folder} belongs to device {stored.index}: use another folder")
        if not token.code and token.enrolment[7] != public_key:
            raise Refused("wrong-key", f"the token lists another key than that in {self.folder}")
        self.store(token, identity)
        return self.certify(JOIN)

    def answer(self, challenge, audience):
        trust, (token, identity), failures = self.trust(), self.load(), Failures()
        if identity.certificate is None:
            raise Refused("not-ready", "this device has no certificate: run `device.py join`")
        certificate = read_certificate(identity.certificate)
        check_generation(certificate.generation, trust)
        check_validity(certificate, time.time())
        for address in shuffled(token.addresses):
            with failures.noting(address):
                proof = ask(address, f"/v1/drl/proof/{token.index}?alg=ed25519")
                check_proof(read_proof(proof), token.index, trust, time.time(), self.heads)
                return answer(identity.certificate, proof, self.key, trust.domain, challenge, audience)
        raise failures.refusal("no-proof")

    def judge(self, presentation, challenge, audience, scope):
        return judge(presentation, self.trust(), challenge, audience, scope, time.time(), self.heads)[0]


def arguments():
    parser = argparse.ArgumentParser(description="A device of a Swarmkeep mesh, under the Ed25519 group key.")
    parser.add_argument("folder", help="folder of this device")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("key", help="create the device's key, and print the public key for a registrar that lists keys")
    join = commands.add_parser("join", help="get the first certificate")
    join.add_argument("file", type=Path, help="file with this device's token from `swarmkeep fleet add`")
    commands.add_parser("renew", help="replace the certificate")
    confirm = commands.add_parser("confirm", help="accept new group keys that the mesh's founder has confirmed")
    confirm.add_argument("fingerprint", type=bytes.fromhex, help="as `swarmkeep mesh certify` printed it")
    for name, text in (("answer", "answer a challenge"), ("judge", "judge an answer, offline")):
        command = commands.add_parser(name, help=text)
        command.add_argument("challenge", type=bytes.fromhex, help="16 to 64 bytes in hexadecimal digits")
        command.add_argument("audience", help="the verifier that the answer is for")
        if name == "judge":
            command.add_argument("scope", help="scope that the device has to belong to")
        command.add_argument("file", type=Path, help="file for the answer")
    return parser.parse_args()


def main():
    options = arguments()
    device = Device(options.folder)
    if options.command == "key":
        print(bytes(device.key.verify_key).hex())
    elif options.command in ("join", "renew"):
        is_join = options.command == "join"
        certificate = device.join(options.file.read_text("latin-1")) if is_join else device.certify(RENEW)
        print(f"device {certificate.index} is certified for {certificate.scope} until {certificate.expires}")
    elif options.command == "confirm":
        print(f"this device trusts generation {device.confirm(options.fingerprint).generation}")
    elif options.command == "answer":
        options.file.write_bytes(device.answer(options.challenge, options.audience))
    else:
        certificate = device.judge(options.file.read_bytes(), options.challenge, options.audience, options.scope)
        print(f"accepted: device {certificate.index} of {certificate.scope}")


if __name__ == "__main__":
    try:
        main()
    except (Refused, OSError) as reason:
        sys.exit(str(reason))
