/** The proof with which an agent enrols the key that it has made at first boot (../../core/first-boot.ts). */
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { deriveFromCode } from "../../core/first-boot.js";
import { type DeviceIdentity, preSharedIdentityKey, softwareIdentity } from "./identity.js";
import type { DeviceKeystore } from "./keystore.js";
import type { Provisioning } from "./provisioning.js";

export function proofOfCode(
  meshId: Uint8Array,
  code: string,
): { readonly signer: DeviceIdentity; readonly ticket: string } {
  const { secret, ticket } = deriveFromCode(meshId, code);
  return { signer: softwareIdentity(preSharedIdentityKey(secret)), ticket };
}

/**
 * Returns the key that signs an enrolment request: the manifest key, or a key derived from the stored first-boot code.
 * @throws SwarmkeepError `code-needed`
 */
export async function enrolmentProof(
  { meshId, index, firstBoot }: Provisioning,
  keystore: DeviceKeystore,
): Promise<{ readonly signer: DeviceIdentity; readonly ticket?: string }> {
  if (firstBoot !== true) return { signer: keystore.identity };
  const code = await keystore.code?.();
  if (code !== undefined) return proofOfCode(meshId, code);
  throw new SwarmkeepError(`device ${index} has used its code, and needs a new one to enrol again`, {
    kind: "refused",
    code: "code-needed",
    advice:
      "Run `swarmkeep device renew`. If that is refused, repeat `swarmkeep device join` with a token from `fleet add --reissue`, or `swarmkeep device init` with a new code.",
    details: { index },
  });
}
