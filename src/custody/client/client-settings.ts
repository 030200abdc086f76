/** How a client appears to custodians: as which user, and whether it coordinates its operations. They are in `client.json` of its folder. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";

import { verifyMessage } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { parsePem } from "../../base/encoding/pem.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { accountUser, deviceUser, encodeGrant, expectValidGrant, grantText, invalidGrant } from "../core/users.js";
import type { ClientCredentials } from "../../base/net/connection.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const FILE = "client.json";
const MAXIMUM_FILE_BYTES = 16_384;

export interface ClientSettings {
  /** Folder with the TLS files of a device (`swarmkeep device run`), as which the client uses keys. */
  readonly device?: string | undefined;
  /** The grant of an account, as which it uses them. */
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
  /** How policies name it, 32 bytes. */
  readonly id: Uint8Array;
  /** For the handshake; the same object until a certificate is renewed. */
  credentials(): ClientCredentials;
  /** Encoded, if it acts for an account. */
  readonly grant?: Uint8Array;
}

/** @throws SwarmkeepError `client-damaged` */
export async function readClientSettings(folder: string): Promise<ClientSettings> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path, MAXIMUM_FILE_BYTES);
  if (content === undefined) return {};
  try {
    const { device, account, coordinator } = JSON.parse(new TextDecoder().decode(content)) as ClientSettings;
    if (device !== undefined) resolve(device);
    if (account !== undefined) accountOf(account);
    return { device, account, coordinator };
  } catch (cause) {
    throw new SwarmkeepError(`${path} cannot be read`, {
      kind: "environment",
      code: "client-damaged",
      advice: "Delete it, and run `swarmkeep keys identify` again if this client acts as a device or an account.",
      details: { path },
      cause,
    });
  }
}

/** Changes some settings. The caller has the lock of the folder. */
export async function changeClientSettings(folder: string, changes: ClientSettings): Promise<void> {
  const settings = { ...(await readClientSettings(folder)), ...changes };
  await writeAtomically(join(folder, FILE), `${JSON.stringify(settings)}\n`);
}

/** @throws SwarmkeepError `device-files` */
export function userOf({ key, certificate, pin }: TlsIdentity, { device, account }: ClientSettings = {}): ClientUser {
  if (device !== undefined) return deviceIn(device);
  const credentials = { key, chain: [certificate] };
  return { id: pin, credentials: () => credentials, ...(account && accountOf(account)) };
}

function accountOf({ address, until, signature }: AccountGrant): Pick<ClientUser, "id" | "grant"> {
  return { id: accountUser(fromHex0x(address)), grant: encodeGrant({ until, signature: fromHex0x(signature) }) };
}

/** Expects that custodians will accept a grant. @param client its pin. @throws SwarmkeepError `custody-grant` */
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
    // Reported below.
  }
  if (signer?.toLowerCase() !== address.toLowerCase()) throw invalidGrant(`is not signed by ${address}`);
}

/** Reads the files again whenever the certificate is renewed. */
function deviceIn(folder: string): ClientUser {
  let current = readDevice(folder);
  return {
    id: deviceUser(current.index),
    credentials() {
      try {
        if (statSync(join(folder, "tls.crt")).mtimeMs !== current.changed) current = readDevice(folder);
      } catch {
        // A new key is written before its certificate. Custodians refuse the previous one once it has expired.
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
