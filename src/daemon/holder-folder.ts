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

import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { parseEndpoint, parseListen } from "../base/net/endpoint.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../base/net/tls-identity.js";
import { type KdfCost, STRONG_KDF, type Sealer, openSealer } from "../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { parseJsonObject, withNumbers } from "../base/statements/json.js";
import { decodeText } from "../base/statements/text.js";
import type { IpfsKeys } from "../shards/store/ipfs-node.js";
import { type CustodySettings, checkCustody, isCustodian } from "../custody/node/settings.js";
import { type IpfsSettings, checkIpfsSettings, initialiseIpfs, openIpfsKeys } from "../shards/node/shard-store.js";

export const HOLDER_ROLE = "holder";
const FILE = { settings: "holder.json", kdf: "kdf.json", tls: "tls.sealed" } as const;
const TLS_PURPOSE = "TLS key";
/** Default quota of shards in bytes. */
export const DEFAULT_QUOTA_BYTES = 2 ** 30;

export interface HolderSettings extends CustodySettings {
  /** `host:port` to listen on. */
  readonly listen: string;
  /** `host:port` at which devices and the generator reach it; on the ledger. */
  readonly endpoint: string;
  /** Maximum bytes of stored shards. */
  readonly quotaBytes: number;
  /** Node in a private IPFS network for its shards; none by default. */
  readonly ipfs?: IpfsSettings;
}

/** An opened holder's folder. */
export interface OpenedHolder {
  readonly settings: HolderSettings;
  readonly identity: TlsIdentity;
  readonly ipfsKeys: IpfsKeys | undefined;
  /** Opens shares of customers' keys, where this holder is a custodian. */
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
 * @throws SwarmkeepError `wrong-passphrase`, and those of `checkedSettings` and `initialiseIpfs`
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

/** @throws SwarmkeepError `no-holder`, `settings-damaged`, and those of files */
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

/** @throws SwarmkeepError `wrong-passphrase`, and those of `readHolderSettings` */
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
  const { fields } = parseJsonObject(decodeText(content), (problem) => damaged(path, `cannot be read: ${problem}`));
  const settings = withNumbers(fields, "quotaBytes") as unknown as HolderSettings;
  const { listen, endpoint, quotaBytes } = settings;
  const isTyped = typeof listen === "string" && typeof endpoint === "string" && Number.isSafeInteger(quotaBytes);
  if (isTyped) return checkedSettings(settings);
  throw damaged(path, "must have texts as listen and endpoint, and a number as quotaBytes");
}

function damaged(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} ${problem}`, {
    kind: "environment",
    code: "settings-damaged",
    advice: "Correct this field, or run `swarmkeep holder init` on this folder again, which keeps the key.",
    details: { path },
  });
}
