/** A validator's data folder: created by `validator init` and opened by `validator run`. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { Wallet, id } from "ethers";

import * as v from "../base/encoding/schema.js";
import { blstBls } from "../base/runtime/blst.js";
import { checkedLimits } from "../base/net/limit-settings.js";
import { type LimitSettings, SERVER_LIMIT_RANGES } from "../base/net/server-limits.js";
import {
  type AccountKeystoreContent,
  readAccountKeystore,
  writeAccountKeystore,
} from "../base/runtime/account-keystore.js";
import { readIfPresent, replaceErasing, writeAtomically } from "../base/runtime/atomic-file.js";
import { readBlsKeystore, writeBlsKeystore } from "../base/runtime/bls-keystore.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { type KdfCost, type Sealer, STRONG_KDF, openSealer } from "../base/runtime/sealed-file.js";
import { parseEndpoint, parseListen } from "../base/net/endpoint.js";
import { checkInterfaces } from "../base/net/mdns/links.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../base/net/tls-identity.js";
import { encodeScalar, g1, randomScalar } from "../base/crypto/group.js";
import { type AcmeSettings, parseAcmeSettings } from "../acme/node/settings.js";
import { wholeNumber } from "../base/statements/text.js";
import { type PublicAddressSettings, checkPublicAddresses } from "../est/node/public-address.js";
import { type CustodySettings, checkCustody } from "../custody/node/settings.js";
import { type IpfsSettings, checkIpfsSettings, initialiseIpfs } from "../shards/node/shard-store.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { isScope } from "../base/statements/scope.js";
import { hasNode, openNodeFolder } from "../chain/node-folder.js";
import { type ChainNode, nodeFingerprint } from "../chain/roster.js";
import type { PostEvery } from "../committee/client/running-costs.js";
import type { ValidatorKeys } from "../committee/node/validator-keys.js";
import type { EntrySettings } from "../committee/node/office/membership.js";
import { SHARED_SETTINGS, settingsDamaged } from "./shared-settings.js";

/** Settings of one validator, chosen by its operator. */
export interface ValidatorSettings extends EntrySettings, CustodySettings, AcmeSettings, PublicAddressSettings {
  /** `host:port` to listen on. */
  readonly listen: string;
  /** Whether that port serves small devices without TLS; true by default. */
  readonly plainRoutes?: boolean;
  /** Loopback port of health and metrics; 0 for any free one; none by default. */
  readonly sidePort?: number;
  /** `host:port` of the certificate revocation lists over plain HTTP; none by default. */
  readonly crlListen?: string;
  /** `host:port` of EST and ACME, a separate port because their clients use TLS 1.2; none by default. */
  readonly estListen?: string;
  /**
   * `host:port` for EST and ACME with the P-256 issuer, where the server presents a P-256 certificate. Off by default.
   */
  readonly p256Listen?: string;
  /** Names or addresses of the interfaces on which the validator answers multicast DNS. None by default. */
  readonly announce?: readonly string[];
  /** Overrides for the default connection and request limits. */
  readonly limits?: LimitSettings;
  /** Maximum bytes of shards for devices; 1 GiB by default. */
  readonly shardQuotaBytes?: number;
  /** Settings for serving shards through a private IPFS network. Disabled by default. */
  readonly ipfs?: IpfsSettings;
  /** Posts every n-th head to the ledger; 1 by default, 0 for none. New validators get `auto`: only needed heads. */
  readonly postEvery?: PostEvery;
  /** The highest transaction fee that the validator offers, in gwei per unit of gas; 500 by default. */
  readonly maximumFeeGwei?: number;
  /** Limit of the validator's fees in any 24 hours, in wei as decimal digits; 2 ether by default. */
  readonly dailyFeesWei?: string;
  /** How many times the validator may pay a stake in any 30 days; 3 by default. */
  readonly monthlyStakes?: number;
}

/** Data of a validator for the genesis document. */
export interface MemberFile {
  readonly account: string;
  /** keccak256 of the operator's name, 32 bytes in hex. Each operator may have only one candidate. */
  readonly operator: string;
  /** The operator's name, which the owner of the root CA sees before it signs. */
  readonly name: string;
  /** The validator's node in a consortium chain, if it runs one. */
  readonly node?: ChainNode;
}

export const SETTINGS_FILE = "validator.json";
export const MEMBER_FILE = "member.json";
const ACCOUNT_FILE = "account.json";
const IDENTITY_FILE = "identity.json";
const TLS_FILE = "tls.sealed";
const KDF_FILE = "kdf.json";
const TLS_PURPOSE = "TLS key";

export interface InitialiseOptions {
  readonly settings: ValidatorSettings;
  readonly cost?: KdfCost;
  /** The file with the key of the private IPFS network, if the settings have a node; see `initialiseIpfs`. */
  readonly ipfsNetwork?: string | undefined;
}

/**
 * Creates keys and settings in an opened data folder. Existing keys are kept: a second run changes only the settings.
 * @returns its account
 */
export async function initialiseValidator(
  folder: DataFolder,
  passphrase: string,
  { settings, cost = STRONG_KDF, ipfsNetwork }: InitialiseOptions,
): Promise<string> {
  checkSettings(settings);
  const sealer = await openSealer(folder.file(KDF_FILE), passphrase, cost);
  if ((await readIfPresent(folder.file(TLS_FILE))) === undefined) await writeNewTlsKey(folder, sealer);
  try {
    if (settings.ipfs !== undefined) await initialiseIpfs(folder, sealer, ipfsNetwork);
  } finally {
    sealer.wipe();
  }
  if ((await readIfPresent(folder.file(IDENTITY_FILE))) === undefined) {
    const secretKey = encodeScalar(randomScalar(g1, (length) => randomBytes(length)));
    const publicKey = blstBls.publicKey(secretKey);
    await writeBlsKeystore(
      folder.file(IDENTITY_FILE),
      passphrase,
      { secretKey, publicKey },
      "Swarmkeep validator",
      cost,
    );
    secretKey.fill(0);
  }
  if ((await readIfPresent(folder.file(ACCOUNT_FILE))) === undefined) {
    const { address, privateKey } = Wallet.createRandom();
    await writeAccountKeystore(folder.file(ACCOUNT_FILE), passphrase, { address, privateKey }, cost);
  }
  const { address } = await readAccountKeystore(folder.file(ACCOUNT_FILE), passphrase);
  await writeAtomically(folder.file(SETTINGS_FILE), `${JSON.stringify(settings, null, 2)}\n`);
  return address;
}

/**
 * Writes the member file, which describes the validator for a genesis document or an admission. A gateway that applies
 * with its certificate does not need the file, and neither does a candidate in an open mesh.
 * @param operator the operator's name, unique within the mesh
 */
export async function writeMemberFile(
  folder: DataFolder,
  account: string,
  operator: string,
): Promise<Omit<MemberFile, "node"> & { readonly nodeFingerprint?: string }> {
  const member: MemberFile = { account, operator: id(operator), name: operator };
  const node = hasNode(folder.path) ? { name: operator, ...(await openNodeFolder(folder.path)).identity } : undefined;
  await writeAtomically(folder.file(MEMBER_FILE), `${JSON.stringify({ ...member, node }, null, 2)}\n`);
  return node === undefined ? member : { ...member, nodeFingerprint: nodeFingerprint(node) };
}

/** Returns the operator's name in the folder's member file; undefined if that is missing or damaged, or has none. */
export async function readOperatorName(path: string): Promise<string | undefined> {
  const named = v.object({ name: v.text("a name", /^\P{Cs}*$/u) });
  return v.tryJson(named, await readIfPresent(join(path, MEMBER_FILE)))?.name;
}

/**
 * Returns the account without the folder's lock, which a running validator holds. @throws SwarmkeepError of the
 * keystore
 */
export function readAccount(path: string, passphrase: string): Promise<AccountKeystoreContent> {
  return readAccountKeystore(join(path, ACCOUNT_FILE), passphrase);
}

/**
 * The pin of its TLS key, 32 bytes: custody clients need it.
 * @throws SwarmkeepError `wrong-passphrase` and file errors
 */
export async function readTlsPin(folder: DataFolder, passphrase: string): Promise<Uint8Array> {
  const sealer = await openSealer(folder.file(KDF_FILE), passphrase);
  try {
    return (await unsealTls(folder, sealer)).pin;
  } finally {
    sealer.wipe();
  }
}

/** Replaces the TLS key in the folder, atomically. @throws SwarmkeepError `wrong-passphrase` and file errors */
export async function replaceTlsFile(folder: DataFolder, passphrase: string): Promise<TlsIdentity> {
  const sealer = await openSealer(folder.file(KDF_FILE), passphrase);
  try {
    await writeNewTlsKey(folder, sealer);
    return await unsealTls(folder, sealer);
  } finally {
    sealer.wipe();
  }
}

async function writeNewTlsKey(folder: DataFolder, sealer: Sealer): Promise<void> {
  const key = await generateTlsKey();
  await replaceErasing(folder.file(TLS_FILE), sealer.seal(TLS_PURPOSE, key)).finally(() => key.fill(0));
}

async function unsealTls(folder: DataFolder, sealer: Sealer): Promise<TlsIdentity> {
  const pkcs8 = await sealer.read(folder.file(TLS_FILE), TLS_PURPOSE);
  return tlsIdentity(pkcs8).finally(() => pkcs8.fill(0));
}

/** Unlocks the keys. @throws SwarmkeepError `wrong-passphrase`, `file-missing` and others of the keystores */
export async function openKeys(folder: DataFolder, passphrase: string): Promise<ValidatorKeys> {
  const sealer = await openSealer(folder.file(KDF_FILE), passphrase);
  const tls = await unsealTls(folder, sealer);
  const { privateKey } = await readAccountKeystore(folder.file(ACCOUNT_FILE), passphrase);
  const { secretKey } = await readBlsKeystore(folder.file(IDENTITY_FILE), passphrase);
  return { wallet: new Wallet(privateKey), blsSecret: secretKey, tls, sealer };
}

/** People who edit the settings write a single value without brackets. */
const ONE_OR_MORE = v.pipe(
  v.union([v.string(), v.strings], "a list of strings"),
  v.transform((given) => [given].flat()),
);
const WEI = v.converted("an amount in wei", (value) => wholeNumber(value)?.toString());

/** Checks the types in the file. `checkSettings` checks the values, which may also come from the command line. */
const SETTINGS = v.looseObject({
  ...SHARED_SETTINGS,
  scope: v.string(),
  ...v.each(
    ["crlListen", "estListen", "p256Listen", "estEndpoint", "p256Endpoint", "acmeCaa"],
    v.exactOptional(v.string()),
  ),
  ...v.each(["sidePort", "shardQuotaBytes", "maximumFeeGwei", "monthlyStakes"], v.exactOptional(v.integer())),
  ...v.each(["stakeWei", "dailyFeesWei"], v.exactOptional(WEI)),
  ...v.each(["acmeNetworks", "acmeResolvers"], v.exactOptional(ONE_OR_MORE)),
  plainRoutes: v.exactOptional(v.boolean()),
  announce: v.exactOptional(v.nullable(v.strings, [])),
  estProxies: v.exactOptional(v.strings),
  postEvery: v.exactOptional(v.union([v.literal("auto"), v.integer()], "auto or a whole number")),
  limits: v.exactOptional(v.converted("an object", (limits) => checkedLimits(limits, SERVER_LIMIT_RANGES))),
});

/**
 * Reads and validates `validator.json`.
 * @throws SwarmkeepError `no-validator`, `settings-damaged`, `bad-endpoint`, `bad-scope`, and file errors
 */
export async function readSettings(path: string): Promise<ValidatorSettings> {
  const file = join(path, SETTINGS_FILE);
  const content = await readIfPresent(file, 65_536);
  if (content === undefined) throw noValidator(path);
  const settings = v.readEdited(SETTINGS, content, settingsDamaged(file, "validator"));
  checkSettings(settings);
  return settings;
}

export function noValidator(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is no validator in ${path}`, {
    kind: "usage",
    code: "no-validator",
    advice: "Run `swarmkeep validator init` first, or select its folder with --data.",
    details: { path },
  });
}

/**
 * Validates the settings' values.
 * @throws SwarmkeepError `settings-damaged`, `bad-endpoint`, `bad-scope`, `bad-customer`, and errors from IPFS and ACME
 */
export function checkSettings(settings: ValidatorSettings): void {
  const { listen, endpoint, scope, stakeWei, sidePort, crlListen, estListen, p256Listen } = settings;
  const { postEvery, shardQuotaBytes, maximumFeeGwei, dailyFeesWei, monthlyStakes } = settings;
  parseEndpoint(String(endpoint));
  if (settings.ipfs !== undefined) checkIpfsSettings(settings.ipfs);
  checkInterfaces(settings.announce ?? []);
  checkCustody(settings);
  parseAcmeSettings(settings);
  checkPublicAddresses(settings);
  for (const address of [crlListen, estListen, p256Listen]) if (address !== undefined) parseListen(String(address));
  const { port } = parseListen(String(listen));
  const isNumber = (value: unknown, maximum: number): boolean =>
    value === undefined || (Number.isInteger(value) && (value as number) >= 0 && (value as number) <= maximum);
  if (typeof scope !== "string" || !isScope(scope)) {
    throw new SwarmkeepError(`${JSON.stringify(scope)} is not a valid scope`, {
      kind: "usage",
      code: "bad-scope",
      advice: "Use geo: and a geohash, or grp: and a path such as grp:city/north.",
    });
  }
  const numbers = [
    [port, 65_535],
    [sidePort, 65_535],
    [postEvery === "auto" ? undefined : postEvery, 1_000_000],
    [monthlyStakes, 100],
    [shardQuotaBytes, Number.MAX_SAFE_INTEGER],
  ] as const;
  const isFee = maximumFeeGwei === undefined || (isNumber(maximumFeeGwei, 1_000_000) && maximumFeeGwei > 0);
  const areAmounts = [stakeWei, dailyFeesWei].every((wei) => wei === undefined || /^[0-9]{1,29}$/.test(wei));
  if (!areAmounts || !isFee || !numbers.every(([value, maximum]) => isNumber(value, maximum))) {
    throw new SwarmkeepError(`the settings of the validator have a number that is out of range`, {
      kind: "usage",
      code: "settings-damaged",
      advice:
        "Ports are at most 65535; postEvery is auto, 0 or a number of heads; the stake and the daily fees are in wei; monthlyStakes is at most 100; the maximum fee is in gwei and at least 1.",
      details: { listen, sidePort, postEvery, stakeWei, maximumFeeGwei, dailyFeesWei, monthlyStakes },
    });
  }
}
