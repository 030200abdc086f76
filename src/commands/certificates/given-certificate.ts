/** Selects the X.509 certificate that `cert verify` judges. */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { mainObjectOf, objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { outlineOf } from "../../base/encoding/files/outline.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import type { CommandTrust } from "../shared/trust.js";

interface MeshKeys extends Pick<CommandTrust, "rootFingerprint"> {
  readonly trust: Pick<CommandTrust["trust"], "keys" | "roots">;
}

/**
 * A script may pass the chain of a TLS peer, which has proved only the key of its first certificate, and can append any
 * device's. So a chain has to begin with the device, or with a key of the mesh.
 * @returns undefined for another format
 * @throws Refusal `malformed` or `wrong-kind`
 */
export function certificateToVerify(content: Uint8Array, { rootFingerprint, trust }: MeshKeys): Uint8Array | undefined {
  const main = mainObjectOf(content);
  const first = main && objectsOfFile(content).find(({ kind }) => kind.endsWith("certificate"));
  if (main === undefined || first === undefined || first.isPacked || equalBytes(first.der, main.der)) return main?.der;
  const roots = trust.roots?.certificates.map(({ key }) => key) ?? [];
  const own = [...roots, { type: KEY_TYPE.ed25519, bytes: trust.keys.ed25519 }];
  const hasOwnKey = own.some((key) => equalBytes(subjectPublicKeyInfo(key), outlineOf(first).keyInfo));
  if (hasOwnKey || equalBytes(sha256(first.der), rootFingerprint)) return main.der;
  throw new Refusal(
    "wrong-kind",
    `the chain begins with ${first.name}, which is neither a device nor a CA of this mesh`,
    {
      advice: `Refuse a peer that has sent this chain. To verify ${main.name}, put it first.`,
    },
  );
}
