/**
 * The data folder of a gateway-class device that stores shards:
 *
 * ```
 * holder.json     listening address, public address and quota
 * kdf.json        salt of the sealing key
 * tls.sealed      its TLS key, whose pin the fleet's registrar adds on the ledger
 * ipfs.sealed     secrets of its IPFS node, if it has one
 * shards/         the store
 * custody/        shares of customers' keys (src/custody/node/share-vault.ts)
 * ```
 */
import { join } from "node:path";

import * as v from "../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { parseEndpoint, parseListen } from "../base/net/endpoint.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../base/net/tls-identity.js";
import { type KdfCost, STRONG_KDF, type Sealer, openSealer } from "../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { IpfsKeys } from "../shards/store/ipfs-node.js";
import { type CustodySettings, checkCustody, isCustodian } from "../custody/node/settings.js";
import { type IpfsSettings, checkIpfsSettings, initialiseIpfs, openIpfsKeys } from "../shards/node/shard-store.js";
import { SHARED_SETTINGS, settingsDamaged } from "./shared-settings.js";

export const HOLDER_ROLE = "holder";
const FILE = { settings: "holder.json", kdf: "kdf.json", tls: "tls.sealed" } as const;
const TLS_PURPOSE = "TLS key";
/** Default quota of shards in bytes. */
export const DEFAULT_QUOTA_BYTES = 2 ** 30;

export interface HolderSettings extends CustodySettings {
  /** `host:port` to listen on. */
  readonly listen: string;
  /** The `host:port` published on the ledger, at which devices and the shard generator reach this holder. */
  readonly endpoint: string;
  /** Maximum bytes of stored shards. */
  readonly quotaBytes: number;
  /** Settings for serving shards through a private IPFS network. Disabled by default. */
  readonly ipfs?: IpfsSettings;
}

/** An opened holder's folder. */
export interface OpenedHolder {
  readonly settings: HolderSettings;
  readonly identity: TlsIdentity;
  readonly ipfsKeys: IpfsKeys | undefined;
  /** Decrypts the shares of customers' keys. Undefined unless this holder is also a custodian. */
  readonly custodySealer: Sealer | undefined;
}

/** Checks settings entered by a person. @throws SwarmkeepError `bad-endpoint`, `bad-number` */
export function checkedSettings(settings: HolderSettings): HolderSettings {
  parseListen(settings.listen);
  parseEndpoint(settings.endpoint);
  if (settings.ipfs !== undefined) checkIpfsSettings(settings.ipfs);
  checkCustody(settings);
  if (settings.quotaBytes > 0) return settings;
  throw new SwarmkeepError("a holder with a quota of 0 bytes cannot store shards", {
    kind: "usage",
    code: "bad-number",
    advice: "Choose a larger --capacity, or omit it.",
  });
}

/**
 * Creates keys and settings; a second run keeps the keys.
 * @param ipfsNetwork the file of the private IPFS network's key, if the settings have a node; see `initialiseIpfs`
 * @throws SwarmkeepError `wrong-passphrase`, and errors from `checkedSettings` and `initialiseIpfs`
 */
export async function initialiseHolder(
  folder: DataFolder,
  passphrase: string,
  settings: HolderSettings,
  cost: KdfCost = STRONG_KDF,
  ipfsNetwork?: string,
): Promise<TlsIdentity> {
  checkedSettings(settings);
  const sealer = await openSealer(folder.file(FILE.kdf), passphrase, cost);
  try {
    if ((await readIfPresent(folder.file(FILE.tls))) === undefined) {
      const key = await generateTlsKey();
      await sealer.write(folder.file(FILE.tls), TLS_PURPOSE, key).finally(() => key.fill(0));
    }
    if (settings.ipfs !== undefined) await initialiseIpfs(folder, sealer, ipfsNetwork);
    await writeAtomically(folder.file(FILE.settings), `${JSON.stringify(settings, undefined, 2)}\n`);
    return await unsealedIdentity(folder, sealer);
  } finally {
    sealer.wipe();
  }
}

/**
 * Reads and validates `holder.json`.
 * @throws SwarmkeepError `no-holder`, `settings-damaged`, and file errors
 */
export async function readHolderSettings(folder: string): Promise<HolderSettings> {
  const path = join(folder, FILE.settings);
  const content = await readIfPresent(path, 65_536);
  if (content !== undefined) return parseSettings(path, content);
  throw new SwarmkeepError(`there is no holder in ${folder}`, {
    kind: "usage",
    code: "no-holder",
    advice: "Run `swarmkeep holder init` first, or select its folder with --data.",
    details: { path },
  });
}

/**
 * Reads a holder's settings, and unlocks its keys.
 * @throws SwarmkeepError `wrong-passphrase`, and errors from `readHolderSettings`
 */
export async function openHolder(folder: DataFolder, passphrase: string): Promise<OpenedHolder> {
  const settings = await readHolderSettings(folder.path);
  const sealer = await openSealer(folder.file(FILE.kdf), passphrase);
  const keepsKeys = isCustodian(folder, settings);
  let isOpened = false;
  try {
    const ipfsKeys = settings.ipfs && (await openIpfsKeys(folder, sealer));
    const identity = await unsealedIdentity(folder, sealer);
    isOpened = true;
    return { settings, identity, ipfsKeys, custodySealer: keepsKeys ? sealer : undefined };
  } finally {
    if (!isOpened || !keepsKeys) sealer.wipe();
  }
}

async function unsealedIdentity(folder: DataFolder, sealer: Sealer): Promise<TlsIdentity> {
  const pkcs8 = await sealer.read(folder.file(FILE.tls), TLS_PURPOSE);
  return tlsIdentity(pkcs8).finally(() => pkcs8.fill(0));
}

function parseSettings(path: string, content: Uint8Array): HolderSettings {
  const schema = v.looseObject({ ...SHARED_SETTINGS, quotaBytes: v.integer() });
  return checkedSettings(v.readEdited(schema, content, settingsDamaged(path, "holder")));
}
