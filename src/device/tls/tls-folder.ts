/**
 * Keeps a folder with TLS files for other programs up to date (`swarmkeep device run`). Files are replaced atomically, and a hook runs at
 * the start and after each change, for example to reload a server.
 *
 * ```
 * tls.key      private key of the certificate, PKCS#8 PEM, readable by the owner only; none for a key in a TPM or a token
 * tls.crt      the device's certificate with its chain
 * ca.crt       trust anchors: the mesh's own certificate, and after a re-key its link; with p256 its issuers and their root
 * crl.pem      the newest revocation list; with p256 that of each issuer, and the root's
 * root.pem     with p256: the root alone; removed at a return to ed25519
 * tls.pem      on request: tls.crt and tls.key in one file
 * tls.p12      on request: PKCS#12 (tls-pkcs12.ts)
 * tls.tss2     on request: a key in a TPM, encrypted for that TPM (tss2-key.ts)
 * tls.leaf.crt   on request: the device's certificate without its chain
 * tls.leaf.p12   on request: PKCS#12 with the key and that certificate alone
 * custody.grant  on request: lets a custody client act as this device (custody-grant.ts)
 * custodian.voucher  on request: vouches for the custodian on this machine (../attestation/voucher-file.ts)
 * ```
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, renameSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";

import { DEVICE_KEY_HANDLE } from "../../attestation/client/collectors/device-key-handle.js";
import {
  type FileAccess,
  PRIVATE_FILE,
  PUBLIC_FILE,
  PUBLIC_FOLDER,
  readIfPresent,
  syncFolder,
  writeOutside,
} from "../../base/runtime/atomic-file.js";
import { accessOf, isKept } from "../../base/runtime/file-access.js";
import { stampOf } from "../../base/runtime/file-stamp.js";
import { type Clock, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError, fileError, isUnwritable } from "../../base/runtime/errors.js";
import { makeLinkedFolder } from "../../base/runtime/linked-folder.js";
import type { Agent } from "../agent.js";
import type { SealedKeystore } from "../../ca/client/provisioning/keystore.js";
import { eraseAtEnd, forgetTemporary } from "../../base/runtime/temporaries.js";
import { runShell } from "../../base/runtime/shell.js";
import { failureOf } from "../../base/runtime/programs.js";
import {
  type IssuerOptions,
  type PartialTlsMaterial,
  type TlsMaterial,
  type TlsSource,
  chosenIssuer,
  completeTlsMaterial,
  materialWithoutCrl,
  partialTlsMaterial,
  storedTlsMaterial,
} from "./tls-material.js";
import { whileInUse } from "../../base/runtime/windows-files.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { setAside } from "../../base/runtime/data-folder.js";
import { hasDeviceExtension } from "../../ca/core/x509/x509-leaf.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { isRetiredAuthority } from "../certificates/x509-files.js";
import type { tss2Key } from "./tss2-key.js";
import { HookRuns } from "./hook-runs.js";
import { pauseSeconds, quietSeconds, sleepUntilNews, sleepWhileUnchanged, storedState } from "./check-pauses.js";
import { clientPause, hasOverdueList, lagOf } from "./client-checks.js";

export const MODES = {
  "tls.key": PRIVATE_FILE,
  "ca.crt": PUBLIC_FILE,
  "tls.crt": PUBLIC_FILE,
  "crl.pem": PUBLIC_FILE,
  "root.pem": PUBLIC_FILE,
  "tls.pem": PRIVATE_FILE,
  "tls.p12": PRIVATE_FILE,
  "tls.tss2": PRIVATE_FILE,
  "tls.leaf.crt": PUBLIC_FILE,
  "tls.leaf.p12": PRIVATE_FILE,
} as const;
export type TlsFileName = keyof typeof MODES;

const HOOK_MILLISECONDS = 60_000;
export const MAXIMUM_FILE_LENGTH = 1 << 27;

/** A further file with the key and its certificate. */
export interface TlsForm {
  readonly name: "tls.pem" | "tls.p12" | "tls.leaf.p12";
  /** @param known the file's present content, which stays if it is returned */
  content(material: TlsMaterial, known: Uint8Array | undefined): Promise<Uint8Array>;
}

/** `tls.pem`: the chain and the key, as HAProxy reads them. */
export const COMBINED_PEM: TlsForm = {
  name: "tls.pem",
  content: async (material) => Buffer.from(material.chain + keyPem(material)),
};

export interface TlsFolderOptions extends IssuerOptions {
  readonly agent: Agent;
  readonly keystore: Pick<SealedKeystore, "privateKey"> & Partial<Pick<SealedKeystore, "find" | "wrappedKey">>;
  readonly folder: string;
  /**
   * `false` is for a device that verifies no peers: it fetches no revocation list, and checks only whether it is itself
   * revoked or held.
   */
  readonly crl?: boolean | undefined;
  readonly forms?: readonly TlsForm[];
  /** Whether to write `tls.leaf.crt`, the certificate without its chain. Unlike `forms`, it needs no exportable key. */
  readonly leaf?: boolean | undefined;
  /** @internal Makes `tls.tss2`. */
  readonly tss2?: typeof tss2Key | undefined;
  /** Pin of a custody client that may use keys as this device without tls.key. Needs `keystore.find`. */
  readonly custodyClient?: Uint8Array | undefined;
  /** Shell command; SWARMKEEP_FOLDER has the folder, and SWARMKEEP_CHANGED the names of new files, if any. */
  readonly hook?: string | undefined;
  /** Seconds between checks for a newer list (fewer before it expires), or of the device's standing if `crl` is false. */
  readonly intervalSeconds: number;
  /**
   * Whether to wait for changes of the lists (`Agent.watchCrl`). Checks then make requests only if that fails. With
   * `by-role`, a device whose certificate is only for TLS clients checks every few hours instead, if the mesh's outage
   * budget is at least five hours and its chain is not a local one, such as that of `swarmkeep up`.
   */
  readonly waits?: boolean | "by-role" | undefined;
  readonly clock?: Clock;
  readonly random?: () => number;
  readonly onEvent?: (event: TlsFolderEvent) => void;
}

export type TlsFolderEvent =
  | { readonly event: "written"; readonly files: readonly TlsFileName[] }
  | { readonly event: "failed"; readonly error: unknown };

/**
 * Writes changed files; from stored data and with a warning if no validator answers.
 * @returns their names. @throws as `tlsMaterial`, and those of files
 * @example
 * ```ts
 * await writeTlsFolder({ agent, keystore, folder, intervalSeconds: 60 }); // => ["tls.key", "ca.crt", "tls.crt", "crl.pem"]
 * ```
 */
export async function writeTlsFolder(options: TlsFolderOptions, signal?: AbortSignal): Promise<TlsFileName[]> {
  const material = await newestMaterial(options, signal, (error) => options.onWarning?.(error)).catch(
    async (error: unknown) => {
      await withdrawRetiredAnchor(options);
      throw error;
    },
  );
  if (material.isListed) options.onWarning?.(listedWarning(options));
  return writeMaterial(options, material);
}

/**
 * Replaces an authority of retired group keys, in ca.crt and the further forms, with the device's last certificate, as
 * `Agent.tlsFiles` does. This is for a device without new material, such as one that was renewed before the root had
 * certified the new keys. Without the key in the folder, tls.p12 cannot be written again, and is removed.
 * @returns the files that have changed
 */
export async function withdrawRetiredAnchor(options: TlsFolderOptions): Promise<TlsFileName[]> {
  const { agent, folder, forms = [] } = options;
  const { trust } = agent;
  if (trust === undefined || trust.generation === 1 || !(await hasDeviceCertificate(folder))) return [];
  const [anchors, chain] = [await readIfPresent(join(folder, "ca.crt")), await readIfPresent(join(folder, "tls.crt"))];
  if (anchors === undefined || chain === undefined) return [];
  const ca = leafPem(chain);
  const now = Math.max(agent.now(), trust.committee?.issued ?? 0);
  const blocks = Buffer.from(anchors)
    .toString()
    .split(/(?=-----BEGIN )/);
  const hasRetired = blocks.some((block) => isRetiredAuthority(Buffer.from(block), trust, now));
  // A run that was killed, or had no forms, may have replaced only ca.crt.
  if (Buffer.from(anchors).toString() !== ca && !hasRetired) return [];
  const pair = await storedPair(folder, Buffer.from(chain).toString());
  const changes = await changesOf(folder, { "ca.crt": ca }, forms, pair && { ...pair, ca, crl: "" });
  const isStuck = !pair && forms.some(({ name }) => name === "tls.p12") && existsSync(join(folder, "tls.p12"));
  const obsolete: TlsFileName[] = isStuck ? ["tls.p12"] : [];
  await applyChanges(options, changes, obsolete);
  return [...changes.keys(), ...obsolete];
}

/**
 * Fetches the TLS material from the validators, and falls back to the stored material if they do not respond, or if
 * the data folder cannot take what they have sent.
 * @param isRenewed see `materialWithoutCrl`
 */
export async function newestMaterial(
  options: TlsFolderOptions & Pick<TlsSource, "checksStanding">,
  signal: AbortSignal | undefined,
  onOffline: (error: SwarmkeepError) => void,
  isRenewed = false,
): Promise<PartialTlsMaterial> {
  try {
    return await (options.crl === false
      ? materialWithoutCrl(options, signal, isRenewed)
      : partialTlsMaterial(options, signal));
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || !(error.kind === "network" || isUnwritable(error))) throw error;
    const stored = await storedTlsMaterial(options).catch(() => Promise.reject(error));
    onOffline(error);
    return { ...stored, ...(await newerList(options, stored).catch(() => undefined)) };
  }
}

/** Returns the folder's list if it is later than the stored one, as after a run with a full data disk. */
async function newerList(
  { agent, folder, crl: keepsList }: TlsFolderOptions,
  stored: PartialTlsMaterial,
): Promise<Pick<PartialTlsMaterial, "crl" | "crlEnds"> | undefined> {
  const read = async (name: TlsFileName): Promise<string> =>
    Buffer.from((await readIfPresent(join(folder, name), MAXIMUM_FILE_LENGTH)) ?? []).toString();
  if (keepsList === false || stored.crl === "" || (await read("ca.crt")) !== stored.ca) return undefined;
  const crl = await read("crl.pem");
  if (crl === stored.crl) return undefined;
  const dateOf = (lists: string): number => splitList(parsePem(lists)[0]?.der as Uint8Array).issued;
  const [issued, storedAt] = [dateOf(crl), dateOf(stored.crl)];
  if (issued <= storedAt || issued > agent.now() + CLOCK_SKEW_SECONDS) return undefined;
  return { crl, crlEnds: stored.crlEnds.map((end) => end + issued - storedAt) };
}

/**
 * Fills an empty folder from the device's stored data before validators are asked, since that request can take minutes
 * to fail. Errors are ignored here; the next write reports them.
 */
export async function restoreTlsFolder(options: TlsFolderOptions): Promise<TlsFileName[]> {
  if (existsSync(join(options.folder, "tls.crt"))) return [];
  try {
    const material = await storedTlsMaterial(options);
    // A program may start as soon as tls.crt exists. It then expects a usable certificate, and crl.pem beside it.
    const isExpired = Date.parse(new X509Certificate(material.chain).validTo) < 1000 * options.agent.now();
    const lacksCrl = material.crl === "" && options.crl !== false;
    return isExpired || lacksCrl ? [] : await writeMaterial(options, material);
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}

/**
 * Warns that an existing crl.pem is no longer updated. It is not deleted, since a server may then accept revoked peers.
 */
export function warnOfUnkeptCrl({ crl, folder, onWarning }: TlsFolderOptions): void {
  const path = join(folder, "crl.pem");
  if (crl !== false || !existsSync(path)) return;
  onWarning?.(
    new SwarmkeepError(`${path} is no longer updated, and will expire`, {
      kind: "usage",
      code: "crl-not-kept",
      advice: "If a program reads this file, run the agent without --no-crl. Otherwise delete the file.",
      details: { path },
    }),
  );
}

export function listedWarning({ agent }: TlsFolderOptions): SwarmkeepError {
  const { index } = agent.provisioning;
  return new SwarmkeepError(`the revocation list names this device, ${index}, so peers refuse its certificate`, {
    kind: "refused",
    code: "revoked",
    advice:
      "If the machine has failed its attestation, repair it. Otherwise ask the fleet's registrar: a hold can be released, a revocation is permanent.",
    details: { index },
  });
}

export async function writeMaterial(options: TlsFolderOptions, partial: PartialTlsMaterial): Promise<TlsFileName[]> {
  const { folder, forms = [] } = options;
  // Software that uses the TPM itself needs only the certificates.
  const material =
    partial.inTpm !== undefined && forms.length === 0
      ? undefined
      : completeTlsMaterial(partial, partial.key === undefined ? await storedPair(folder, partial.chain) : undefined);
  const { chain, ca, crl, root } = material ?? partial;
  const key = material && keyPem(material);
  const texts = { "tls.key": key, "ca.crt": ca, "tls.crt": chain, "crl.pem": crl || undefined, "root.pem": root };
  await makeLinkedFolder(folder, PUBLIC_FOLDER);
  const leaf = options.leaf === true ? leafPem(chain) : undefined;
  const tss2 = await options.tss2?.(options.keystore, chain, await readIfPresent(join(folder, "tls.tss2")));
  const changes = await changesOf(folder, { "tls.tss2": tss2, ...texts, "tls.leaf.crt": leaf }, forms, material);
  const isReturning = root === undefined && changes.has("ca.crt") && (await hasP256Root(folder));
  const obsolete: TlsFileName[] = isReturning ? ["root.pem"] : [];
  // Remove the key file from before the device used its TPM. A tls.key that does not match belongs to the user.
  const previous = material === undefined && changes.has("tls.crt") && (await readIfPresent(join(folder, "tls.crt")));
  if (previous && (await storedPair(folder, Buffer.from(previous).toString()))) obsolete.push("tls.key");
  await applyChanges(options, changes, obsolete);
  if (obsolete.includes("tls.key")) options.onWarning?.(keyRemoved(join(folder, "tls.key"), partial.inTpm?.code));
  await grantCustody(options, chain);
  return [...changes.keys()];
}

/** Returns a `writeMaterial` that opens no file while the material and the folder are as they were at its last call. */
function folderWriter(options: TlsFolderOptions): (material: PartialTlsMaterial) => Promise<TlsFileName[]> {
  const paths = Object.keys(MODES).map((name) => join(options.folder, name));
  let last: readonly unknown[] = [];
  return async (material) => {
    const { chain, ca, crl, root, key } = material;
    const state = [stampOf(paths), chain, ca, crl, root, key === undefined];
    if (state.every((part, i) => part === last[i])) return grantCustody(options, chain).then(() => []);
    last = [];
    const written = await writeMaterial(options, material);
    if (written.length === 0) last = state;
    return written;
  };
}

/** A token that cannot sign only causes a warning, so that the hook still runs for the other files. */
async function grantCustody(options: TlsFolderOptions, chain: string): Promise<void> {
  const { agent, folder, keystore, custodyClient: client } = options;
  if (client === undefined) return;
  const find = keystore.find?.bind(keystore);
  if (find === undefined) throw new TypeError("custodyClient needs a keystore with the method find");
  const { keepCustodyGrant } = await import("./custody-grant.js");
  try {
    await keepCustodyGrant({ folder, keystore: { find }, client, chain, nowSeconds: agent.now() });
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    options.onWarning?.(error);
  }
}

/** Returns the new content of each file that differs from the folder's. Forms are left out without `material`. */
async function changesOf(
  folder: string,
  texts: Partial<Record<TlsFileName, string | undefined>>,
  forms: readonly TlsForm[],
  material: TlsMaterial | undefined,
): Promise<Map<TlsFileName, Uint8Array>> {
  const changes = new Map<TlsFileName, Uint8Array>();
  const wanted: Wanted[] = [
    ...(Object.entries(texts) as [TlsFileName, string | undefined][]).flatMap(([name, text]) =>
      text === undefined ? [] : [{ name, content: async () => Buffer.from(text) }],
    ),
    ...(material === undefined
      ? []
      : forms.map((form): Wanted => ({ name: form.name, content: (known) => form.content(material, known) }))),
  ];
  for (const file of wanted) {
    const known = await readIfPresent(join(folder, file.name), MAXIMUM_FILE_LENGTH);
    const content = await file.content(known);
    if (known === undefined || Buffer.compare(known, content) !== 0) changes.set(file.name, content);
  }
  return changes;
}

/** Replaces and removes files, and keeps the owners and modes that the user has set. */
async function applyChanges(
  options: TlsFolderOptions,
  changes: ReadonlyMap<TlsFileName, Uint8Array>,
  obsolete: readonly TlsFileName[],
): Promise<void> {
  const { folder } = options;
  const access = new Map<TlsFileName, FileAccess | undefined>();
  for (const name of changes.keys()) {
    const path = join(folder, name);
    const onUnsafe = MODES[name] === PRIVATE_FILE ? () => options.onWarning?.(accessNotKept(path)) : undefined;
    access.set(name, await accessOf(path, onUnsafe));
  }
  await keepForeignKeys(options, [...changes.keys(), ...obsolete]);
  await replaceFiles(folder, changes, obsolete, access);
  for (const [name, before] of access) {
    const path = join(folder, name);
    if (before !== undefined && !(await isKept(path, before))) options.onWarning?.(ownerNotKept(path, before));
  }
}

function keyRemoved(path: string, reason: string | undefined): SwarmkeepError {
  const place = reason === "key-in-token" ? "a token" : `the TPM, at handle:${DEVICE_KEY_HANDLE}`;
  return new SwarmkeepError(`${path} was removed: the device's key is now in ${place}`, {
    kind: "environment",
    code: "tls-key-removed",
    advice: "Programs that name this file cannot start. Give them the key as docs/devices/agent.md describes.",
    details: { path },
  });
}

function accessNotKept(path: string): SwarmkeepError {
  return new SwarmkeepError(
    `only this account can read the new ${path}: the previous file was empty, or others could have put it there`,
    {
      kind: "environment",
      code: "access-not-kept",
      advice: "Let only its owner write to the folder; then set the file's owner and mode again.",
      details: { path },
    },
  );
}

function ownerNotKept(path: string, { uid, gid }: FileAccess): SwarmkeepError {
  return new SwarmkeepError(`${path} was replaced, but this account may not give it to user ${uid} and group ${gid}`, {
    kind: "environment",
    code: "owner-not-kept",
    advice: "Add the agent's account to that group, or run the agent as root; then set owner and mode again.",
    details: { path, uid, gid },
  });
}

/** Backs up keys that are not device keys before they are overwritten, since the folder may contain their only copy. */
async function keepForeignKeys(
  { folder, onWarning }: TlsFolderOptions,
  replaced: readonly TlsFileName[],
): Promise<void> {
  const names = replaced.filter((name) => MODES[name] === PRIVATE_FILE && existsSync(join(folder, name)));
  if (names.length === 0 || (await hasDeviceCertificate(folder))) return;
  // Keep backups directly in the folder: the service that reads it could replace a subfolder with a symlink.
  for (const name of names) {
    const path = await setAside(join(folder, name));
    onWarning?.(
      new SwarmkeepError(`${name} was not the key of a device, and was moved to ${path}`, {
        kind: "environment",
        code: "tls-key-kept",
        advice: "Delete that file when no program needs it.",
        details: { path },
      }),
    );
  }
}

async function hasDeviceCertificate(folder: string): Promise<boolean> {
  const chain = await readIfPresent(join(folder, "tls.crt"));
  try {
    return hasDeviceExtension(new X509Certificate(chain ?? "").raw);
  } catch {
    return false;
  }
}

interface Wanted {
  readonly name: TlsFileName;
  content(known: Uint8Array | undefined): Promise<Uint8Array>;
}

function leafPem(chain: string | Uint8Array): string {
  return pem("CERTIFICATE", new X509Certificate(chain).raw);
}

function keyPem({ key }: Pick<TlsMaterial, "key">): string {
  return key.export({ format: "pem", type: "pkcs8" }) as string;
}

/**
 * Returns whether this program wrote root.pem for the P-256 issuer. In that case ca.crt begins with a certificate for a
 * P-256 key, and ends with the content of root.pem. Any other root.pem belongs to the user.
 */
async function hasP256Root(folder: string): Promise<boolean> {
  const read = async (name: TlsFileName): Promise<string> =>
    Buffer.from((await readIfPresent(join(folder, name))) ?? []).toString();
  try {
    const root = await read("root.pem");
    const { subject, issuer } = new X509Certificate(root);
    const anchors = await read("ca.crt");
    return (
      subject === issuer && anchors.endsWith(root) && new X509Certificate(anchors).publicKey.asymmetricKeyType === "ec"
    );
  } catch {
    return false;
  }
}

/** Returns the key in the folder with `chain`, if they match. */
async function storedPair(folder: string, chain: string): Promise<Pick<TlsMaterial, "key" | "chain"> | undefined> {
  const stored = await readIfPresent(join(folder, "tls.key"));
  try {
    const key = createPrivateKey(Buffer.from(stored ?? []));
    return new X509Certificate(chain).checkPrivateKey(key) ? { key, chain } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Stages all files before replacing any, so that a full disk cannot leave a mismatched key and certificate. Symlinks
 * are replaced, not followed: the service that reads the folder could otherwise make root write elsewhere.
 */
async function replaceFiles(
  folder: string,
  changes: ReadonlyMap<TlsFileName, Uint8Array>,
  obsolete: readonly TlsFileName[],
  access: ReadonlyMap<TlsFileName, FileAccess | undefined>,
): Promise<void> {
  if (changes.size === 0 && obsolete.length === 0) return;
  const staged = (name: TlsFileName): string => join(folder, `.${name}.next`);
  let path = folder;
  try {
    for (const [name, content] of changes) {
      eraseAtEnd(staged(name));
      await writeOutside(staged(name), content, access.get(name) ?? MODES[name]);
    }
    // Delete obsolete files first: they can be recognised only from the old contents of the files being replaced.
    for (const name of obsolete) {
      path = join(folder, name);
      rmSync(path, { force: true });
    }
    const pending = new Set(changes.keys());
    await whileInUse(async () => {
      for (const name of pending) {
        path = join(folder, name);
        // Synchronous, so that neither a signal nor other work comes between two files.
        renameSync(staged(name), path);
        pending.delete(name);
      }
    });
    await syncFolder(folder);
  } catch (error) {
    await Promise.allSettled([...changes.keys()].map((name) => rm(staged(name), { force: true })));
    throw error instanceof SwarmkeepError ? error : fileError(path, error);
  } finally {
    for (const name of changes.keys()) forgetTemporary(staged(name));
  }
}

/**
 * Keeps the folder up to date until `signal` is aborted. The hook runs after each change, and once at the start, since
 * an earlier process may have been killed between a change and its hook. A failed hook is reported and repeated with
 * every check until it succeeds. Lists are written while the hook runs, and its runs never overlap.
 * The issuer stays the one of the start, since peers have to change at the same time.
 * @example
 * ```ts
 * const stop = new AbortController();
 * const events = [];
 * const onEvent = (event) => stop.abort(events.push(event));
 * await keepTlsFolder({ agent, keystore, folder, intervalSeconds: 60, onEvent }, stop.signal);
 * events[0].event; // => "written"
 * ```
 */
export function keepTlsFolder(options: TlsFolderOptions, signal: AbortSignal): Promise<void> {
  return keepTlsFolders([options], signal);
}

/**
 * Same as `keepTlsFolder`, for one folder of each issuer. Each has its own checks, so that an issuer's outage delays no
 * list of the other. Their hooks run one at a time, and only after all folders have been restored.
 */
export async function keepTlsFolders(folders: readonly TlsFolderOptions[], signal: AbortSignal): Promise<void> {
  const started: [TlsFolderOptions, TlsFileName[]][] = [];
  for (const given of folders) {
    const options = { ...given, issuer: await chosenIssuer(given) };
    warnOfUnkeptCrl(options);
    started.push([options, await restoreTlsFolder(options)]);
  }
  const hooks = new WorkQueue();
  await Promise.all(started.map(([options, restored]) => keepFolder(options, restored, hooks, signal)));
}

async function keepFolder(
  options: TlsFolderOptions,
  restored: TlsFileName[],
  hooks: WorkQueue,
  signal: AbortSignal,
): Promise<void> {
  const { agent, hook, folder, intervalSeconds, clock = systemClock, random = Math.random } = options;
  const { onEvent = () => undefined } = options;
  let [hasFailed, failures] = [false, 0];
  const onFailed = (error: unknown): void => {
    hasFailed = true;
    onEvent({ event: "failed", error });
  };
  const onWarning = (warning: SwarmkeepError): void => {
    hasFailed ||= warning.kind === "network";
    options.onWarning?.(warning);
  };
  const settled = { ...options, onWarning };
  const write = folderWriter(settled);
  let wasListed = false;
  /** Seconds until the next check of the device's standing, after a renewal has interrupted the pause. */
  let left = 0;
  let crlEnds: readonly number[] = [];
  const hookRuns = new HookRuns<TlsFileName>(
    hooks,
    async (files) => (hook === undefined ? undefined : runHook(hook, folder, files, signal)),
    (error) => {
      if (!signal.aborted) onFailed(error);
    },
  );
  let hasWithdrawn = false;
  const withdraw = async (): Promise<void> => {
    const files = await withdrawRetiredAnchor(settled);
    if (files.length > 0) onEvent({ event: "written", files });
    hasWithdrawn ||= files.length > 0;
    if (hasWithdrawn) hookRuns.afterCheck(files);
  };
  let news = new AbortController();
  const mayWait = (options.waits ?? false) !== false && options.crl !== false;
  const lists = mayWait && settled.issuer === "p256" ? await agent.twins() : agent;
  let watch: AbortController | undefined;
  const startWatch = (): void => {
    watch = new AbortController();
    lists.watchCrl(AbortSignal.any([signal, watch.signal]), () => news.abort()).catch(onFailed);
  };
  /** The result of `lagOf`, which is 0 unless the device checks as a client, and the files that gave it. */
  let [lag, judged] = [0, { chain: "", crl: "" }];
  const followRole = ({ chain, crl }: PartialTlsMaterial): void => {
    if (!mayWait || options.waits !== "by-role" || (chain === judged.chain && crl === judged.crl)) return;
    [lag, judged] = [lagOf({ chain, crl }), { chain, crl }];
    if (lag > 0) watch?.abort();
    else if (watch?.signal.aborted === true) {
      startWatch();
      // The waits begin with the next check.
      news.abort();
    }
  };
  const update = async (material: PartialTlsMaterial): Promise<TlsFileName[]> => {
    const written = await write(material);
    const files = [...new Set([...restored.splice(0), ...written])];
    if (files.length > 0) onEvent({ event: "written", files });
    return files;
  };
  /** A client's material, if its last check has written it. */
  let kept: PartialTlsMaterial | undefined;
  /** Restores a client's files between two checks, without a request. Returns false if that or the hook fails. */
  const repair = async (): Promise<boolean> => {
    if (kept === undefined) return true;
    const files = await update(kept).catch(onFailed);
    if (files === undefined) return false;
    if (files.length === 0) return true;
    hasFailed = false;
    hookRuns.afterCheck(files);
    await hookRuns.settled();
    return !hasFailed;
  };
  if (mayWait) startWatch();
  let isFirst = true;
  while (!signal.aborted) {
    news = new AbortController();
    const state = options.crl === false || lag > 0 || isFirst ? await storedState(agent) : undefined;
    [hasFailed, kept] = [false, undefined];
    try {
      const material = await newestMaterial({ ...settled, checksStanding: lag > 0 }, signal, onFailed, left > 0);
      followRole(material);
      if (material.isListed && !wasListed) options.onWarning?.(listedWarning(options));
      wasListed = material.isListed;
      hookRuns.afterCheck(await update(material));
      crlEnds = material.crlEnds;
      if (lag > 0) kept = material;
    } catch (error) {
      if (signal.aborted) break;
      onFailed(error);
      await withdraw().catch(onFailed);
    }
    const isRare = options.crl === false || lag > 0;
    // The next check is then hours away unless the hook fails.
    if (isRare) await hookRuns.settled();
    const isOverdue = kept !== undefined && hasOverdueList(kept, agent.now());
    failures = hasFailed || isOverdue ? failures + 1 : 0;
    // The jitter keeps the devices of a fleet from sending their requests at the same time.
    const jitter = 0.75 + random() / 2;
    const standing = left > 0 && failures === 0 ? left : quietSeconds(intervalSeconds, failures) * jitter;
    const quiet = lag > 0 ? clientPause(agent, { lag, crlEnds, failures, isFirst }, random()) : standing;
    isFirst = failures > 0;
    const paused =
      state === undefined || !isRare
        ? sleepUntilNews(clock, pauseSeconds(intervalSeconds, crlEnds, agent.now()) * jitter, news, signal)
        : sleepWhileUnchanged({ agent, clock }, state, quiet, repair, signal);
    left = (await paused.catch(() => undefined)) ?? 0;
  }
  await hookRuns.settled();
}

/**
 * Runs the user's hook command, passing the folder and the changed files in environment variables. It waits
 * at most 60 s for the exit of the command, and not for programs that the command leaves in the background.
 * @throws SwarmkeepError `hook-failed`
 * @example
 * ```ts
 * await runHook('test "$SWARMKEEP_CHANGED" = tls.crt', folder, ["tls.crt"], signal); // => undefined
 * await runHook("exit 1", folder, ["tls.crt"], signal); // throws "hook-failed"
 * ```
 */
export async function runHook(
  hook: string,
  folder: string,
  files: readonly TlsFileName[],
  signal: AbortSignal,
): Promise<void> {
  const env = { SWARMKEEP_FOLDER: resolve(folder), SWARMKEEP_CHANGED: files.join(" ") };
  try {
    await runShell(hook, { env, signal, timeout: HOOK_MILLISECONDS });
  } catch (cause) {
    throw new SwarmkeepError(`the hook exited with ${failureOf(cause).exit}`, {
      kind: "environment",
      code: "hook-failed",
      advice: "Test the command manually. While `device run` is running, it is repeated with each check.",
      cause,
    });
  }
}
