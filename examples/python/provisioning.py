"""Reads the file that the factory delivers with a device (docs/protocol/ledger.md, section 1.5)."""

import json
from dataclasses import dataclass

from encoding import Refused

CONTRACTS = ("registry", "revocationList")


@dataclass(frozen=True)
class Pins:
    root_fingerprint: bytes
    mesh_id: bytes
    chain_id: int
    anchor: bytes
    group_key: tuple = None  # generation, Ed25519 key and BLS key at the delivery
    later_root: bytes = None
    contracts: tuple = None  # ValidatorRegistry and RevocationList


@dataclass(frozen=True)
class Provisioning:
    pins: Pins
    validators: list
    index: int
    scope: str
    device_class: int
    period_seconds: int
    lifetime_seconds: int
    manifest: list


def read_provisioning(data):
    """Returns the values of the file; `manifest` is key 11 of a request to enrol.

    See docs/protocol/certificates.md, section 3.
    """
    try:
        file = json.loads(data)
        if file["format"] != "swarmkeep-device/1" or file["keyType"] != "ed25519":
            raise ValueError("this device supports format swarmkeep-device/1 with an Ed25519 key")
        octets = {name: bytes.fromhex(file[name].removeprefix("0x"))
                  for name in ("rootFingerprint", "meshId", "anchor", "manifestRoot", "salt", "publicKey")}
        keys, later_root = file.get("groupKeys"), file.get("laterRoot")
        pins = Pins(octets["rootFingerprint"], octets["meshId"], int(file["chainId"]), octets["anchor"],
                    keys and (keys["generation"],
                              *(bytes.fromhex(keys[name].removeprefix("0x")) for name in ("ed25519", "bls"))),
                    later_root and bytes.fromhex(later_root.removeprefix("0x")),
                    tuple(bytes.fromhex(file[name].removeprefix("0x")) for name in CONTRACTS if name in file))
        manifest = [file["fleetId"], file["batch"], octets["manifestRoot"], file["base"], file["count"], octets["salt"],
                    1, octets["publicKey"], file["class"], bytes.fromhex("".join(file["path"]))]
        return Provisioning(pins, file["validators"], file["index"], file["scope"], file["class"],
                            file["periodSeconds"], file["lifetimeSeconds"], manifest)
    except KeyError as error:
        raise Refused("bad-provisioning", f"the provisioning file has no field {error}") from None
    except (ValueError, TypeError, AttributeError) as error:
        raise Refused("bad-provisioning", f"the provisioning file is invalid: {error}") from None
