/**
 * Client settings, stored in `client.json`: the identity that the client presents to custodians, and whether the client
 * or a custodian coordinates operations.
 */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";

import { verifyMessage } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { parsePem } from "../../base/encoding/pem.js";
import * as v from "../../base/encoding/schema.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { accountUser, deviceUser, encodeGrant, expectValidGrant, grantText, invalidGrant } from "../core/users.js";
import type { ClientCredentials } from "../../base/net/connection.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const FILE = "client.json";
const MAXIMUM_FILE_BYTES = 16_384;

export interface ClientSettings {
  /** To use keys as a device: the folder with the TLS files that `swarmkeep device run` writes. */
  readonly device?: string | undefined;
  /** To use keys as an Ethereum account: that account's signed authorisation of this client. */
  readonly account?: AccountGrant | undefined;
  /** Who coordinates operations: `client` by default. */
  readonly coordinator?: "client" | "custodian" | undefined;
}

export interface AccountGrant {
  readonly address: string;
  /** Seconds since 1970. */
  readonly until: number;
  /** The account's signature of `grantText`, in hexadecimal. */
  readonly signature: string;
}

/** A client as custodians see it. */
export interface ClientUser {
  /** The 32-byte id by which key policies name this user. */
  readonly id: Uint8Array;
  /** Returns the TLS client credentials. The same object is returned until the certificate is renewed. */
  credentials(): ClientCredentials;
  /** The encoded authorisation, if the client acts for an Ethereum account. */
  readonly grant?: Uint8Array;
}

const HEX = v.text("0x and hexadecimal digits", /^0x([0-9a-f]{2})+$/i);
const SETTINGS = v.looseObject({
  device: v.optional(v.string()),
  account: v.optional(v.looseObject({ address: HEX, until: v.count, signature: HEX })),
  coordinator: v.optional(v.oneOf(["client", "custodian"])),
});

/**
 * Reads `client.json`. Returns empty settings if there is no such file.
 * @throws SwarmkeepError `client-damaged`
 */
export async function readClientSettings(folder: string): Promise<ClientSettings> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path, MAXIMUM_FILE_BYTES);
  if (content === undefined) return {};
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} cannot be read: ${problem}`, {
      kind: "environment",
      code: "client-damaged",
      advice: "Delete it, and run `swarmkeep keys identify` again if this client acts as a device or an account.",
      details: { path },
    });
  return v.readJson(SETTINGS, content, damaged);
}

/** Changes some settings. The caller must hold the folder's lock. */
export async function changeClientSettings(folder: string, changes: ClientSettings): Promise<void> {
  const settings = { ...(await readClientSettings(folder)), ...changes };
  await writeAtomically(join(folder, FILE), `${JSON.stringify(settings)}\n`);
}

/**
 * Returns the user id and TLS credentials that a client presents: its own, or those of the device or account in its
 * settings.
 * @throws SwarmkeepError `device-files`
 */
export function userOf({ key, certificate, pin }: TlsIdentity, { device, account }: ClientSettings = {}): ClientUser {
  if (device !== undefined) return deviceIn(device);
  const credentials = { key, chain: [certificate] };
  return { id: pin, credentials: () => credentials, ...(account && accountOf(account)) };
}

function accountOf({ address, until, signature }: AccountGrant): Pick<ClientUser, "id" | "grant"> {
  return { id: accountUser(fromHex0x(address)), grant: encodeGrant({ until, signature: fromHex0x(signature) }) };
}

/**
 * Checks the expiry and signature of an Ethereum account's authorisation of this client, as custodians will.
 * @param client the client's TLS pin
 * @throws SwarmkeepError `custody-grant`
 */
export function expectGrantFor(
  client: Uint8Array,
  { address, until, signature }: AccountGrant,
  nowSeconds: number,
): void {
  expectValidGrant({ until }, nowSeconds);
  let signer: string | undefined;
  try {
    if (fromHex0x(signature).length === 65) signer = verifyMessage(grantText(client, until), signature);
  } catch {
    // A malformed signature leaves `signer` undefined, which is reported below.
  }
  if (signer?.toLowerCase() !== address.toLowerCase()) throw invalidGrant(`is not signed by ${address}`);
}

/** Returns the identity of the device whose TLS files are in `folder`. The files are read again after each renewal. */
function deviceIn(folder: string): ClientUser {
  let current = readDevice(folder);
  return {
    id: deviceUser(current.index),
    credentials() {
      try {
        if (statSync(join(folder, "tls.crt")).mtimeMs !== current.changed) current = readDevice(folder);
      } catch {
        // During a renewal the key is written before its certificate, so the files may not match yet. Keep the previous
        // credentials: custodians reject them once they expire.
      }
      return current.credentials;
    },
  };
}

function readDevice(folder: string) {
  try {
    const path = join(folder, "tls.crt");
    const changed = statSync(path).mtimeMs;
    const chain = parsePem(readFileSync(path, "utf8")).map(({ der }) => der);
    const key = createPrivateKey(readFileSync(join(folder, "tls.key")));
    const [own = new Uint8Array()] = chain;
    if (!new X509Certificate(own).checkPrivateKey(key)) throw new Error("tls.key is not the key of tls.crt");
    return { changed, index: decodeDeviceCertificate(own).index, credentials: { key, chain } };
  } catch (cause) {
    throw new SwarmkeepError(
      `${folder} does not have the certificate and key of a device: ${(cause as Error).message}`,
      {
        kind: "environment",
        code: "device-files",
        advice:
          "Name the folder to which `swarmkeep device run` writes tls.crt and tls.key: `swarmkeep keys identify --tls-folder`.",
        details: { folder },
        cause,
      },
    );
  }
}
