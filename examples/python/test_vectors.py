"""Runs the vectors of the protocol (docs/protocol/vectors.md): python3 -m unittest"""

import json
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import cbor2
from nacl.signing import SigningKey

from clock import UNKNOWN
from device import Device
from encoding import EDDSA, Refused, ed25519_key, encode, verify
from heads import HeadMemory
from issuance import JOIN, RENEW, Identity, certificate_request, next_identity
from join_token import derive_from_code, read_token
from message import verify_message
from presentation import judge
from trust import Pins, next_trust, read_trust

FILE = json.loads((Path(__file__).parents[2] / "docs" / "protocol" / "vectors.json").read_text(encoding="utf-8"))
TEXTS = {"name", "expect", "audience", "scope", "scopeRule", "token", "serialNumber", "code", "ticket"}


def to_bytes(text):
    return b"".join(to_bytes(FILE["parts"][word[1:]]) if word[0] == "$" else bytes.fromhex(word)
                    for word in text.split())


def decoded(fields):
    return SimpleNamespace(**{name: to_bytes(value) if type(value) is str and name not in TEXTS else value
                              for name, value in {"needs": [], **fields, **fields.get("withoutBls", {})}.items()})


def cases(section):
    return [decoded({**FILE[section]["defaults"], **case}) for case in FILE[section]["cases"]]


def sequences(section):
    return [[decoded({**FILE[section]["defaults"], **case, **step, "name": f"{case['name']}: {step['name']}"})
             for step in case["steps"]] for case in FILE[section]["cases"]]


def pins_of(case):
    return Pins(case.rootFingerprint, case.meshId, case.chainId, case.anchor)


def run_signature(case):
    compressed = {1: 2, -1: 1, -2: case.key[1:], -3: case.key[0] == 3}
    key = ed25519_key(case.key) if case.algorithm == EDDSA else compressed
    verify(case.algorithm, key, case.message, case.signature, "vector")


def time_of(case):
    return UNKNOWN if case.now is None else case.now


def run_bundle(case):
    trust = read_trust(case.bundle, pins_of(case), time_of(case))
    assert trust.generation == getattr(case, "generation", trust.generation)


def run_update(step, device):
    keys = step.groupKeys and (step.groupKeys["generation"],
                               *(to_bytes(step.groupKeys[name]) for name in ("ed25519", "bls")))
    pins = replace(pins_of(step), group_key=keys, later_root=step.laterRoot,
                   contracts=step.registry and (step.registry, step.revocationList))
    device.trust = next_trust(device.trust, step.bundle, pins, time_of(step), step.recovered)
    assert device.trust.generation == getattr(step, "generation", device.trust.generation)


def run_presentation(case, memory):
    trust = read_trust(case.bundle, pins_of(case), UNKNOWN)
    judge(case.presentation, trust, case.challenge, case.audience, case.scope, time_of(case), memory,
          case.graceSeconds, case.scopeRule == "equal")


def run_message(case, memory):
    trust = read_trust(case.bundle, pins_of(case), UNKNOWN)
    verify_message(case.message, trust, case.audience, case.scope, case.receivedAt, memory, case.maximumAgeSeconds,
                   now=case.now, own_proof=case.proof, grace=case.graceSeconds, exact_scope=case.scopeRule == "equal")


def run_token(case):
    token = read_token(case.token)
    ticket, key = derive_from_code(token) if token.code else (None, None)
    assert (ticket, key and bytes(key.verify_key)) == (case.ticket, case.codeKey)
    keys, former = case.groupKeys, case.groupKeys.get("former")
    assert list(token) == [
        case.serialNumber, case.issued, case.code and [case.code, case.codeExpires], case.index,
        cbor2.loads(case.enrolment), case.scope, case.lifetime, case.period, case.addresses, case.meshId, case.chainId,
        case.anchor, case.registry, case.revocationList, case.rootFingerprint, case.laterRoot, keys["generation"],
        pair_of(keys), former and [pair_of(former), former["since"]],
    ]


def pair_of(keys):
    return [to_bytes(keys["bls"]), to_bytes(keys["ed25519"])]


def run_issuance(case):
    token, identity = read_token(case.token), Identity(case.certificate, case.period, case.k)
    trust = next_trust(None, case.bundle, token.pins, case.now)
    # This device's own key is always Ed25519.
    if case.algorithm == EDDSA:
        assert case.request == certificate_request(RENEW if case.certificate else JOIN, token, identity,
                                                   SigningKey(case.secret), trust, trust.members[case.seat - 1],
                                                   case.now, {16: []})
    own_key = cbor2.loads(cbor2.loads(case.request).value[2])[8]
    assert next_identity(case.answer, token, identity, own_key, trust, case.now)[1:] == (case.nextPeriod, case.nextK)


def with_endpoints(bundle, endpoint):
    """Changes the committee list, as anybody on the wire can."""
    content = cbor2.loads(bundle)
    protected, _, payload, signature = cbor2.loads(content[3]).value
    listed = cbor2.loads(payload)
    for entry in listed[5]:
        entry[2] = endpoint
    return encode({**content, 3: encode(cbor2.CBORTag(18, [protected, {}, encode(listed), signature]))})


class Vectors(unittest.TestCase):
    def check(self, case, run, *state):
        """This device has none of the features in `needs`. It may refuse those cases, but accepts no forgery.

        Returns whether it refused a valid step, after which its state is not that of the sequence.
        """
        try:
            run(case, *state)
            result = "accepted"
        except Refused as refusal:
            result = refusal.code
        with self.subTest(case.name):
            if not case.needs or result == "accepted":
                self.assertEqual(result, case.expect)
        return case.expect == "accepted" != result

    def test_signatures(self):
        for case in cases("signatures"):
            self.check(case, run_signature)

    def test_bundles(self):
        for case in cases("bundles"):
            if "bls" not in case.needs:
                self.check(case, run_bundle)

    def test_presentations(self):
        for case in cases("presentations"):
            self.check(case, run_presentation, HeadMemory())

    def test_messages(self):
        for case in cases("messages"):
            self.check(case, run_message, HeadMemory())

    def test_memories(self):
        for steps in sequences("memories"):
            memory = HeadMemory()
            for step in steps:
                if hasattr(step, "recovered"):
                    memory = HeadMemory()
                if self.check(step, run_message if hasattr(step, "message") else run_presentation, memory):
                    break

    def test_updates(self):
        for steps in sequences("updates"):
            device = SimpleNamespace(trust=None)
            for step in steps:
                if self.check(step, run_update, device):
                    break

    def test_tokens(self):
        for case in cases("tokens"):
            self.check(case, run_token)

    def test_joins_and_renewals(self):
        for case in cases("joins") + cases("renewals"):
            if "x509" not in case.needs and case.groupAlgorithm == EDDSA:
                self.check(case, run_issuance)

    def test_a_device_joins_despite_an_interceptor_and_keeps_its_addresses(self):
        [case] = [one for one in cases("joins") if one.name == "by code, with an Ed25519 key"]
        given, forged = read_token(case.token), with_endpoints(case.bundle, "attacker.example:7400")

        def ask(address, path, body=None):
            if body is None:
                return forged if address in intercepted else case.bundle
            return b"" if address.startswith("attacker.") else case.answer

        with tempfile.TemporaryDirectory() as folder, mock.patch("device.ask", ask), \
                mock.patch("device.shuffled", list), mock.patch("time.time", lambda: case.now):
            device, intercepted = Device(folder), given.addresses
            device.write("key", case.secret)
            self.assertRaisesRegex(Refused, "^no-certificate", device.join, case.token)
            self.assertEqual((device.load(), device.has("bundle.cbor")), ((given, Identity()), False))
            intercepted = given.addresses[:1]
            device.join(case.token)
            token, identity = device.load()
            self.assertEqual((token.code, identity.k), (None, 1))
            self.assertLessEqual(set(given.addresses), set(token.addresses))
            self.assertRaisesRegex(Refused, "wrong-certificate", device.certify, RENEW)

    def test_a_device_takes_no_token_of_another_key_or_device(self):
        tokens = {case.name: case.token for case in cases("tokens")}
        with tempfile.TemporaryDirectory() as folder:
            device = Device(folder)
            self.assertRaisesRegex(Refused, "^wrong-key", device.join, tokens["a listed Ed25519 key"])
            device.store(read_token(tokens["a listed key with a whole path"]), Identity())
            device.write("bundle.cbor", b"")
            self.assertRaisesRegex(Refused, "^join-token-foreign", device.join, tokens["with a code"])

    def test_a_device_keeps_its_keys_and_heads_in_its_folder(self):
        [recovery] = [steps for steps in sequences("updates") if steps[0].name.startswith("a recovery:")]
        [hold] = [steps for steps in sequences("memories") if steps[0].name.startswith("a hold and its release:")]

        def offer(step):
            with mock.patch("device.ask", lambda *_: step.bundle):
                try:
                    Device(folder).confirm(step.recovered)
                except Refused as refusal:
                    # The device names the reason of each address: "no-bundle: ADDRESS: CODE: ...".
                    raise Refused(str(refusal).split(": ")[2], "") from None

        def show(step):
            Device(folder).judge(step.presentation, step.challenge, step.audience, step.scope)

        with tempfile.TemporaryDirectory() as folder, mock.patch("time.time", lambda: recovery[0].now):
            Device(folder).store(read_token(cases("tokens")[0].token)._replace(addresses=["v:1"]), Identity())
            self.check(recovery[0], offer)
            for step in hold:
                self.check(step, show)
            self.check(recovery[0], offer)
            self.assertIsNotNone(Device(folder).heads.newest)
            for step in recovery[1:]:
                self.check(step, offer)
            self.assertIsNone(Device(folder).heads.newest)


if __name__ == "__main__":
    unittest.main()
