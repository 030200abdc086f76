/** Extends a sealed keystore by the device's key in its TPM. */
import { DEVICE_KEY_HANDLE } from "../../attestation/client/collectors/device-key-handle.js";
import type { Tpm } from "../../attestation/client/collectors/tpm.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { SealedKeystore } from "../../ca/client/provisioning/keystore.js";
import type { MachineChoices } from "./machine-choices.js";

export async function tpmOf(choices: MachineChoices): Promise<Tpm> {
  const { Tpm } = await import("../../attestation/client/collectors/tpm.js");
  return Tpm.at((await choices.evidence()).tcti);
}

/** @throws SwarmkeepError `key-missing` if the TPM has no key or another one, and the errors of the TPM */
export async function findInTpm(choices: MachineChoices, key: DeviceKey): Promise<DeviceIdentity> {
  const found = await (await tpmOf(choices)).existingIdentity();
  if (found !== undefined && isSameKey(found.key, key)) return found;
  throw new SwarmkeepError(
    `the TPM does not have this device's key at ${DEVICE_KEY_HANDLE}: it was cleared or replaced`,
    {
      kind: "environment",
      code: "key-missing",
      advice:
        "Repeat `swarmkeep device join` with a token from `fleet add --reissue`, which creates a new key in the TPM. A device from a delivery runs `swarmkeep device enroll`.",
      details: { handle: DEVICE_KEY_HANDLE },
    },
  );
}

export function withTpm(sealed: SealedKeystore, choices: MachineChoices): SealedKeystore {
  /** Rethrows the sealed keystore's error unless the key can be in the TPM. */
  const expectTpm = async (key: DeviceKey, error: unknown): Promise<void> => {
    if (!hasCode(error, "key-missing") || key.type !== KEY_TYPE.p256 || !(await choices.mayUseTpm())) throw error;
  };
  return {
    ...sealed,
    tpmKey: async () => (choices.isTpmChosen() ? (await tpmOf(choices)).identity() : undefined),
    wrappedKey: (key) =>
      sealed.find(key).then(
        () => undefined,
        async (error: unknown) => {
          await expectTpm(key, error);
          await findInTpm(choices, key);
          return (await tpmOf(choices)).wrappedIdentity();
        },
      ),
    create: (type) => (choices.isTpmChosen() ? Promise.reject(keyInTpm()) : sealed.create(type)),
    add: (privateKey) => (choices.isTpmChosen() ? Promise.reject(keyInTpm()) : sealed.add(privateKey)),
    find: (key) =>
      sealed.find(key).catch(async (error: unknown) => {
        await expectTpm(key, error);
        return findInTpm(choices, key);
      }),
    privateKey: (key) =>
      sealed.privateKey(key).catch(async (error: unknown) => {
        await expectTpm(key, error);
        // If the answer is known without the TPM, its failure must not keep revocation lists from being written.
        if (!choices.isTpmChosen()) await findInTpm(choices, key);
        throw keyInTpm();
      }),
  };
}

export function keyInTpm(): SwarmkeepError {
  return new SwarmkeepError("this device's key is in its TPM, and can be neither exported nor replaced by a file", {
    kind: "usage",
    code: "key-in-tpm",
    advice: `Leave out --key and --new-key. Give TLS software OpenSSL's provider tpm2 with the key handle:${DEVICE_KEY_HANDLE}, or with the file of \`swarmkeep device run --form tss2\`. Other forms with a key are not available.`,
  });
}

/** @param what needs the key in the TPM */
export function keyNotInTpm(what: string): SwarmkeepError {
  return new SwarmkeepError(`${what} needs a certificate for the key in the TPM, but this device's key is elsewhere`, {
    kind: "usage",
    code: "key-not-in-tpm",
    advice:
      "Move the key with `swarmkeep device renew --tpm`, adding --endorsement-authority if the fleet's policy names a CA. Programs then have no tls.key.",
  });
}
