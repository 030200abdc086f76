/** Derives from a device and a request how the successor gets its key and enrols. */
import { existsSync } from "node:fs";

import { objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { JOIN_METHOD } from "../../base/statements/cose.js";
import { IDENTITY_FILE } from "../../ca/client/provisioning/keystore.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { NO_KEY } from "../../ca/core/first-boot.js";
import { deliveryPath } from "../../fleet/batch-folder.js";
import { ERASED_FILE } from "../../fleet/delivered-keys.js";
import type { DeviceLot } from "../../fleet/factory.js";
import { isContainer } from "../../fleet/inventory/container-rows.js";
import { type FoundKey, readKeyCell, readOwnKey } from "../../fleet/inventory/key-cell.js";
import { isPlainPem } from "../../fleet/inventory/list-rows.js";
import { ListProblem } from "../../fleet/inventory/list-source.js";
import { PackedKeys } from "../../fleet/inventory/packed.js";
import type { ReplaceRequest } from "../operations/replace-types.js";
import { conflict, expectWhole } from "../requests.js";
import type { Predecessor } from "./lineage.js";

export const MAXIMUM_KEY_LENGTH = 65_536;
const DAY = 86_400;
const LIFETIMES = {
  code: { usual: DAY, longest: MAXIMUM_CODE_LIFETIME },
  acme: { usual: 365 * DAY, longest: 0xffff_ffff },
} as const;

export interface Way {
  readonly lot: DeviceLot;
  readonly key: FoundKey | undefined;
  readonly credential: { readonly kind: "code" | "acme"; readonly lifetimeSeconds: number } | undefined;
}

/** @throws SwarmkeepError `key-needed`, `bad-public-key`, `conflicting-option`, `bad-number` */
export function wayOf(predecessor: Predecessor, request: ReplaceRequest): Way {
  const { device, batch, factory } = predecessor;
  const { firstBoot } = batch.facts;
  const key = request.key === undefined ? undefined : readKey(request.key, firstBoot === "est");
  if (key !== undefined && (firstBoot === "agent" || device.joinMethod === JOIN_METHOD.preSharedKey)) {
    const how = firstBoot ? "makes its key at first boot" : "has a pre-shared key";
    throw conflict(`device ${device.index} ${how}, and so does its successor`, "Leave out the key.");
  }
  // A code for any key is weaker than a factory certificate, so it has to be asked for.
  const hadCertificate = factory.keyHash !== undefined && !factory.isWithdrawn && request.credential === undefined;
  if (key === undefined && (firstBoot === "est" ? hadCertificate : hasOwnKey(predecessor)))
    throw keyNeeded(device.index);
  const kind = request.credential ?? (firstBoot === undefined || key?.form === "certificate" ? undefined : "code");
  if (kind === undefined && request.lifetimeSeconds !== undefined)
    throw conflict(
      "the lifetime is that of a credential, but the successor gets none",
      "Leave it out, or ask for a credential.",
    );
  const credential = kind && {
    kind,
    lifetimeSeconds: expectWhole(
      request.lifetimeSeconds ?? LIFETIMES[kind].usual,
      "lifetimeSeconds",
      LIFETIMES[kind].longest,
      1,
    ),
  };
  return { lot: lotOf(predecessor, key), key, credential };
}

function lotOf({ device, batch }: Predecessor, key: FoundKey | undefined): DeviceLot {
  if (device.joinMethod === JOIN_METHOD.preSharedKey) return { join: "pre-shared-key", count: 1 };
  const join = device.joinMethod === JOIN_METHOD.csr ? "csr" : "identity-key";
  if (batch.facts.firstBoot !== undefined) return { join, publicKeys: [NO_KEY] };
  if (key === undefined) return { join: "identity-key", keyType: device.key.type, count: 1 };
  const publicKeys = new PackedKeys();
  publicKeys.push(key.key);
  return { join, publicKeys };
}

/** In a batch with several kinds of devices, only the delivery shows whether the key was generated here. */
function hasOwnKey({ device, batch }: Predecessor): boolean {
  const { firstBoot, hasFactoryKeys, base } = batch.facts;
  if (firstBoot !== undefined || device.joinMethod === JOIN_METHOD.preSharedKey) return false;
  if (hasFactoryKeys === true || device.joinMethod === JOIN_METHOD.csr) return true;
  const has = (name: string): boolean => existsSync(batch.file(...deliveryPath(device.index - base), name));
  return has("provisioning.json") && !has(IDENTITY_FILE) && !has(ERASED_FILE);
}

/** @param isForEst whether the key stays out of the manifest, and so may be of RSA or P-384 in any form */
function readKey(text: string, isForEst: boolean): FoundKey {
  try {
    if (typeof text !== "string" || text.length > MAXIMUM_KEY_LENGTH)
      throw new ListProblem(`is not a text of at most ${MAXIMUM_KEY_LENGTH} characters`);
    const found = readOwnKey(isPlainPem(text) || isContainer(Buffer.from(text)) ? objectsOfFile(text) : []);
    return found !== undefined && (isForEst || found.form === "certificate") ? found : readKeyCell(text.trim());
  } catch (error) {
    if (!(error instanceof ListProblem || error instanceof Refusal)) throw error;
    throw new SwarmkeepError(
      `the new key cannot be used: ${error instanceof ListProblem ? "it " : ""}${error.message}`,
      {
        kind: "usage",
        code: "bad-public-key",
        advice: error.advice ?? "Give one public key, PKCS#10 request or certificate, in PEM.",
      },
    );
  }
}

function keyNeeded(index: number): SwarmkeepError {
  return new SwarmkeepError(`device ${index} has a key of its own, so its successor needs one too`, {
    kind: "usage",
    code: "key-needed",
    advice:
      "Nothing was changed. Give the new public key, request or factory certificate with --key. To stop the device until you have it, run `swarmkeep revoke --device DEVICE` first.",
    details: { index },
  });
}
