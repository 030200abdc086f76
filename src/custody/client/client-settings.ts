/**
 * Client settings, stored in `client.json`: the identity that the client presents to custodians, whether the client
 * or a custodian coordinates operations, and who can open its recovery files.
 */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

import { verifyMessage } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { parsePem } from "../../base/encoding/pem.js";
import * as v from "../../base/encoding/schema.js";
import { decodeDeviceCertificate, hasDeviceExtension } from "../../ca/core/x509/x509-leaf.js";
import { accountUser, deviceUser, encodeGrant, expectValidGrant, grantText, invalidGrant } from "../core/users.js";
import type { ClientCredentials } from "../../base/net/connection.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { isTwin, originalOf } from "../../ca/core/x509/twin-original.js";
import { DEVICE_GRANT_FILE, decodeDeviceGrant, isGrantedTo } from "../../ca/core/device-grant.js";

const FILE = "client.json";
const MAXIMUM_FILE_BYTES = 16_384;

export interface ClientSettings {
  /** To use keys as a device: the folder with the TLS files that `swarmkeep device run` writes. */
  readonly device?: string | undefined;
  /** To use keys as an Ethereum account: that account's signed authorisation of this client. */
  readonly account?: AccountGrant | undefined;
  /** Who coordinates operations: `client` by default. */
  readonly coordinator?: "client" | "custodian" | undefined;
  /** The age recipient of recovery files that are written to the client's folder. */
  readonly recoveryRecipient?: string | undefined;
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
  /** The encoded authorisation, if the client acts for an Ethereum account, or for a device without its key. */
  readonly grant?: Uint8Array | undefined;
}

const HEX = v.text("0x and hexadecimal digits", /^0x([0-9a-f]{2})+$/i);
const SETTINGS = v.looseObject({
  device: v.optional(v.string()),
  account: v.optional(v.looseObject({ address: HEX, until: v.count, signature: HEX })),
  coordinator: v.optional(v.oneOf(["client", "custodian"])),
  recoveryRecipient: v.optional(v.string()),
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
  const credentials = { key, chain: [certificate] };
  if (device !== undefined) return deviceIn(device, credentials, pin);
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
function deviceIn(folder: string, own: ClientCredentials, pin: Uint8Array): ClientUser {
  let current = readDevice(folder, pin);
  const newest = (): DeviceProof => {
    try {
      if (changeTimes(folder) !== current.changed) current = readDevice(folder, pin);
    } catch {
      // During a renewal the key is written before its certificate, so the files may not match yet. Keep the previous
      // credentials: custodians reject them once they expire.
    }
    return current;
  };
  return {
    id: deviceUser(current.index),
    credentials: () => newest().credentials ?? own,
    get grant() {
      return newest().grant;
    },
  };
}

/** A device's certificate with its key, or else its grant. */
interface DeviceProof {
  readonly changed: string;
  readonly index: number;
  readonly credentials?: ClientCredentials;
  readonly grant?: Uint8Array;
}

function changeTimes(folder: string): string {
  return ["tls.crt", DEVICE_GRANT_FILE]
    .map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs)
    .join();
}

function readDevice(folder: string, pin: Uint8Array): DeviceProof {
  try {
    const changed = changeTimes(folder);
    try {
      return { changed, ...readKeyPair(folder) };
    } catch (error) {
      if (!existsSync(join(folder, DEVICE_GRANT_FILE))) throw error;
      return { changed, ...readGrant(folder, pin) };
    }
  } catch (cause) {
    throw new SwarmkeepError(
      `${folder} does not have the certificate and key of a device: ${(cause as Error).message}`,
      {
        kind: "environment",
        code: "device-files",
        advice: `Give \`swarmkeep keys identify --tls-folder\` the folder that \`swarmkeep device run\` writes. For a key in a token or a TPM, run the latter with --custody-client ${toHex0x(pin)}.`,
        details: { folder },
        cause,
      },
    );
  }
}

function readKeyPair(folder: string): Omit<DeviceProof, "changed"> {
  const chain = parsePem(readFileSync(join(folder, "tls.crt"), "utf8")).map(({ der }) => der);
  const key = createPrivateKey(readFileSync(join(folder, "tls.key")));
  const [own = new Uint8Array()] = chain;
  if (!new X509Certificate(own).checkPrivateKey(key)) throw new Error("tls.key is not the key of tls.crt");
  return { index: indexIn(own), credentials: { key, chain } };
}

function readGrant(folder: string, pin: Uint8Array): Omit<DeviceProof, "changed"> {
  const grant = Uint8Array.from(readFileSync(join(folder, DEVICE_GRANT_FILE)));
  const decoded = decodeDeviceGrant(grant);
  if (!isGrantedTo(pin, decoded, nativeSignatures)) throw new Error(`${DEVICE_GRANT_FILE} is for another client`);
  return { index: indexIn(decoded.certificate), grant };
}

function indexIn(certificate: Uint8Array): number {
  const x509 = decodeX509Certificate(certificate, "certificate");
  const original = isTwin(x509) ? originalOf(x509) : certificate;
  if (!hasDeviceExtension(original))
    throw new Error("tls.crt is not a device's certificate; enrol with the agent or EST");
  return decodeDeviceCertificate(original).index;
}
