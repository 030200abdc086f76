#!/usr/bin/python3
"""A device of a Swarmkeep mesh: python3 device.py --help"""

import argparse
import json
import os
import sys
import time
from pathlib import Path

from nacl.signing import SigningKey

from connection import Connection
from credential import check_generation, check_proof, check_validity, read_certificate, read_proof
from encoding import Refused
from heads import HeadMemory
from issuance import ENROL, IDENTITY_KEY, RENEW, request_certificate
from presentation import answer, judge
from provisioning import read_provisioning
from trust import next_trust, read_trust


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

    @property
    def key(self):
        return SigningKey(self.read("key", "run `device.py key`"))

    @property
    def provisioning(self):
        return read_provisioning(self.read("provisioning.json", "copy it from the registrar's batch"))

    @property
    def heads(self):
        path = self.folder / "head"
        newest = json.loads(path.read_text()) if path.exists() else None
        if type(newest) is int:  # Swarmkeep 0.4.0 and earlier stored only the number; the head is older than the file.
            newest = [newest, int(path.stat().st_mtime), None]
        return HeadMemory(newest, lambda value: self.write("head", json.dumps(value).encode()))

    def trust(self):
        return read_trust(self.read("bundle.cbor", "run `device.py enrol`"), self.provisioning.pins, time.time())

    def fetch(self, path, servers, check, trust=None):
        """Returns the first response that passes `check`.

        `servers` are endpoints, for data that authenticate themselves, or members of `trust`, which are authenticated.
        """
        reasons = []
        for server in servers:
            endpoint, member = (server.endpoint, server) if trust else (server, None)
            try:
                connection = Connection(endpoint, trust, member)
                try:
                    data = connection.request("GET", path)
                finally:
                    connection.close()
                return data, check(data)
            except Refused as reason:
                reasons.append(f"{endpoint}: {reason}")
        raise Refused("unreachable", "; ".join(reasons))

    def refresh_trust(self, confirmed=None):
        """Fetches the newest bundle, whose group keys have to be those that this device knows."""
        pins, stored = self.provisioning.pins, self.folder / "bundle.cbor"
        # The stored bundle names the trusted keys even after it has expired.
        known = read_trust(stored.read_bytes(), pins, None) if stored.exists() else None
        endpoints = [member.endpoint for member in known.members if member.endpoint] if known else []
        endpoints += [endpoint for endpoint in self.provisioning.validators if endpoint not in endpoints]

        def check(data):
            trust = next_trust(known, data, pins, time.time(), confirmed)
            if not trust.members:
                raise Refused("no-committee", "the bundle has no committee list")
            return trust

        def ask_members(data):
            # Anyone on the way can change the committee list, so only a bundle from an authenticated member is stored.
            offered = check(data)
            return self.fetch("/v1/bundle", [member for member in offered.members if member.endpoint], check, offered)

        _, (data, trust) = self.fetch("/v1/bundle", endpoints, ask_members)
        if known and known.group_key != trust.group_key:
            # A thief of the previous keys can have given its heads any date.
            (self.folder / "head").unlink(missing_ok=True)
        self.write("bundle.cbor", data)
        return trust

    def certify(self, kind, identity):
        trust, values, now = self.refresh_trust(), self.provisioning, int(time.time())
        pending = self.folder / "order.json"
        order = json.loads(pending.read_text()) if pending.exists() else {}
        if order.get("kind") != kind or order["notBefore"] < now - 50:
            order = {"kind": kind, "index": values.index, "period": now // values.period_seconds, "k": 0,
                     "notBefore": now, "expires": now + values.lifetime_seconds, "scope": values.scope}
        certificate = request_certificate(order, {1: kind, **identity}, values.device_class, self.key, trust,
                                          lambda value: self.write("order.json", json.dumps(value).encode()))
        self.write("certificate.cbor", certificate)
        pending.unlink()
        return read_certificate(certificate)

    def enrol(self):
        return self.certify(ENROL, {11: self.provisioning.manifest, 13: IDENTITY_KEY})

    def renew(self):
        return self.certify(RENEW, {12: self.read("certificate.cbor", "run `device.py enrol`")})

    def fresh_proof(self, trust, certificate):
        def check(data):
            check_proof(read_proof(data), certificate.index, trust, time.time(), self.heads)

        path = f"/v1/drl/proof/{certificate.index}?alg=ed25519"
        return self.fetch(path, [member.endpoint for member in trust.members if member.endpoint], check)[0]

    def answer(self, challenge, audience):
        trust, data = self.trust(), self.read("certificate.cbor", "run `device.py enrol`")
        certificate = read_certificate(data)
        check_generation(certificate.generation, trust)
        check_validity(certificate, time.time())
        return answer(data, self.fresh_proof(trust, certificate), self.key, trust.domain, challenge, audience)

    def judge(self, presentation, challenge, audience, scope):
        return judge(presentation, self.trust(), challenge, audience, scope, time.time(), self.heads)[0]


def arguments():
    parser = argparse.ArgumentParser(description="A device of a Swarmkeep mesh, under the Ed25519 group key.")
    parser.add_argument("folder", help="folder of this device")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("key", help="create the device's key, and print the public key for the registrar")
    commands.add_parser("enrol", help="get the first certificate; needs provisioning.json in the folder")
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
        device.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not (device.folder / "key").exists():
            device.write("key", bytes(SigningKey.generate()))
        print(bytes(device.key.verify_key).hex())
    elif options.command in ("enrol", "renew"):
        certificate = device.enrol() if options.command == "enrol" else device.renew()
        print(f"device {certificate.index} is certified for {certificate.scope} until {certificate.expires}")
    elif options.command == "confirm":
        print(f"this device trusts generation {device.refresh_trust(options.fingerprint).generation}")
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
