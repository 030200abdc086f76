"""Runs the vectors of the protocol (docs/protocol/vectors.md): python3 -m unittest"""

import json
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from device import Device
from encoding import EDDSA, Refused, ed25519_key, verify
from heads import HeadMemory
from message import verify_message
from presentation import judge
from provisioning import Pins
from trust import next_trust, read_trust

FILE = json.loads((Path(__file__).parents[2] / "docs" / "protocol" / "vectors.json").read_text(encoding="utf-8"))
TEXTS = {"name", "expect", "audience", "scope", "scopeRule"}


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


def run_bundle(case):
    trust = read_trust(case.bundle, pins_of(case), case.now)
    assert trust.generation == getattr(case, "generation", trust.generation)


def run_update(step, device):
    keys = step.groupKeys and (step.groupKeys["generation"],
                               *(to_bytes(step.groupKeys[name]) for name in ("ed25519", "bls")))
    pins = replace(pins_of(step), group_key=keys, later_root=step.laterRoot,
                   contracts=step.registry and (step.registry, step.revocationList))
    device.trust = next_trust(device.trust, step.bundle, pins, step.now, step.recovered)
    assert device.trust.generation == getattr(step, "generation", device.trust.generation)


def run_presentation(case, memory):
    trust = read_trust(case.bundle, pins_of(case), None)
    judge(case.presentation, trust, case.challenge, case.audience, case.scope, case.now, memory, case.graceSeconds,
          case.scopeRule == "equal")


def run_message(case, memory):
    trust = read_trust(case.bundle, pins_of(case), None)
    verify_message(case.message, trust, case.audience, case.scope, case.receivedAt, memory, case.maximumAgeSeconds,
                   now=case.now, own_proof=case.proof, grace=case.graceSeconds, exact_scope=case.scopeRule == "equal")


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

    def test_a_device_keeps_its_keys_and_heads_in_its_folder(self):
        [recovery] = [steps for steps in sequences("updates") if steps[0].name.startswith("a recovery:")]
        [hold] = [steps for steps in sequences("memories") if steps[0].name.startswith("a hold and its release:")]

        def offer(step):
            def fetch(_, path, servers, check, trust=None):
                return step.bundle, check(step.bundle)

            with mock.patch.object(Device, "fetch", fetch):
                Device(folder).refresh_trust(step.recovered)

        def show(step):
            Device(folder).judge(step.presentation, step.challenge, step.audience, step.scope)

        delivery = SimpleNamespace(pins=pins_of(recovery[0]), validators=[])
        with tempfile.TemporaryDirectory() as folder, mock.patch.object(Device, "provisioning", delivery), \
                mock.patch("time.time", lambda: recovery[0].now):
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
