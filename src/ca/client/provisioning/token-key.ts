/** A device's P-256 key in a PKCS#11 token. The token and its PIN are needed only for signatures. */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { TokenKeyLocation } from "../../../base/runtime/pkcs11.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { damaged, formatTokenFile, parseTokenFile } from "../../../committee/client/token-file.js";
import type { DeviceIdentity } from "./identity.js";

export const TOKEN_FILE = "key-token.json";

export interface KeyInToken {
  readonly place: TokenKeyLocation;
  readonly key: DeviceKey;
}

export function rememberTokenKey(folder: DataFolder, { place, key }: KeyInToken): Promise<void> {
  return writeAtomically(folder.file(TOKEN_FILE), formatTokenFile({ place, name: bytesToHex(key.bytes) }));
}

/** Returns the key that the folder names, if any. @throws SwarmkeepError `folder-damaged` */
export async function storedTokenKey(
  folder: Pick<DataFolder, "file">,
): Promise<(KeyInToken & DeviceIdentity) | undefined> {
  const content = await readIfPresent(folder.file(TOKEN_FILE), 16_384);
  if (content === undefined) return undefined;
  const { place, name } = parseTokenFile(content, folder.file(TOKEN_FILE));
  if (!/^0[23][0-9a-f]{64}$/.test(name)) throw damaged(folder.file(TOKEN_FILE), "name must be a public key");
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: hexToBytes(name) };
  const { signerAt } = await import("../roots/root-token.js");
  const sign = signerAt(place, key, otherKey);
  return { place, key, sign: async (message) => sign(message) };
}

function otherKey({ token, key }: TokenKeyLocation): SwarmkeepError {
  return new SwarmkeepError(`the key ${key} in the token ${token} is not this device's key`, {
    kind: "usage",
    code: "wrong-device-key",
    advice: "Connect the token with which the device was initialised.",
  });
}

/** Returns the key's name for TLS software (RFC 7512). */
export function tokenKeyUri({ place }: KeyInToken): string {
  return `pkcs11:token=${encodeURIComponent(place.token)};object=${encodeURIComponent(place.key)};type=private`;
}

export function keyInToken(inToken: KeyInToken): SwarmkeepError {
  const uri = tokenKeyUri(inToken);
  return new SwarmkeepError("this device's key is in a token, and can be neither exported nor replaced by a file", {
    kind: "usage",
    code: "key-in-token",
    advice: `Leave out --form, --key and --new-key, and give TLS software tls.crt with the key ${uri}.`,
  });
}
