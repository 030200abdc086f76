/**
 * Keeps a folder with TLS files for other programs up to date (`swarmkeep device run`). Files are replaced atomically, and a hook runs at
 * the start and after each change, for example to reload a server.
 *
 * ```
 * tls.key      private key of the certificate, PKCS#8 PEM, readable by the owner only; none for a key in a TPM
 * tls.crt      the device's certificate with its chain
 * ca.crt       trust anchors: the mesh's own certificate; with p256 its issuers and their root
 * crl.pem      the newest revocation list; with p256 that of each issuer, and the root's
 * root.pem     with p256: the root alone; removed at a return to ed25519
 * tls.pem      on request: tls.crt and tls.key in one file
 * tls.p12      on request: PKCS#12 (tls-pkcs12.ts)
 * ```
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, renameSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";

import {
  PRIVATE_FILE,
  PUBLIC_FILE,
  PUBLIC_FOLDER,
  makeFolder,
  readIfPresent,
  syncFolder,
  writeAtomically,
} from "../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError, fileError } from "../base/runtime/errors.js";
import type { Agent } from "./agent.js";
import type { SealedKeystore } from "../ca/client/device/keystore.js";
import { failureOf, runShell } from "../ca/client/device/programs.js";
import {
  type IssuerOptions,
  type PartialTlsMaterial,
  type TlsMaterial,
  chosenIssuer,
  completeTlsMaterial,
  partialTlsMaterial,
} from "./tls-material.js";
import { whileInUse } from "../base/runtime/windows-files.js";
import { setAside } from "../base/runtime/data-folder.js";
import { hasDeviceExtension } from "../ca/core/x509/x509-leaf.js";

export const MODES = {
  "tls.key": PRIVATE_FILE,
  "ca.crt": PUBLIC_FILE,
  "tls.crt": PUBLIC_FILE,
  "crl.pem": PUBLIC_FILE,
  "root.pem": PUBLIC_FILE,
  "tls.pem": PRIVATE_FILE,
  "tls.p12": PRIVATE_FILE,
} as const;
export type TlsFileName = keyof typeof MODES;

const HOOK_MILLISECONDS = 60_000;
/** Limits the checks before the end of a list that the swarm does not replace. */
const SHORTEST_PAUSE_SECONDS = 2;
const MAXIMUM_FILE_LENGTH = 1 << 27;

/** A further file with the key and its certificate. */
export interface TlsForm {
  readonly name: "tls.pem" | "tls.p12";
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
  readonly keystore: Pick<SealedKeystore, "privateKey">;
  readonly folder: string;
  readonly forms?: readonly TlsForm[];
  /** Shell command; SWARMKEEP_FOLDER has the folder, and SWARMKEEP_CHANGED the names of new files, if any. */
  readonly hook?: string | undefined;
  /** Seconds between checks for a newer revocation list, fewer before it expires; the certificate has its own schedule. */
  readonly intervalSeconds: number;
  readonly clock?: Clock;
  readonly random?: () => number;
  readonly onEvent?: (event: TlsFolderEvent) => void;
}

export type TlsFolderEvent =
  | { readonly event: "written"; readonly files: readonly TlsFileName[] }
  | { readonly event: "failed"; readonly error: unknown };

/**
 * Writes changed files. @returns their names. @throws as `tlsMaterial`, and those of files
 * @example
 * ```ts
 * await writeTlsFolder({ agent, keystore, folder, intervalSeconds: 60 }); // => ["tls.key", "ca.crt", "tls.crt", "crl.pem"]
 * ```
 */
export async function writeTlsFolder(options: TlsFolderOptions, signal?: AbortSignal): Promise<TlsFileName[]> {
  const material = await partialTlsMaterial(options, signal);
  if (material.isListed) options.onWarning?.(listedWarning(options));
  return writeMaterial(options, material);
}

function listedWarning({ agent }: TlsFolderOptions): SwarmkeepError {
  const { index } = agent.provisioning;
  return new SwarmkeepError(`the revocation list names this device, ${index}, so peers refuse its certificate`, {
    kind: "refused",
    code: "revoked",
    advice: "Ask the fleet's registrar: a hold can be released, a revocation is permanent.",
    details: { index },
  });
}

async function writeMaterial(options: TlsFolderOptions, partial: PartialTlsMaterial): Promise<TlsFileName[]> {
  const { folder, forms = [] } = options;
  // Software that uses the TPM itself needs only the certificates.
  const material =
    partial.inTpm !== undefined && forms.length === 0
      ? undefined
      : completeTlsMaterial(partial, partial.key === undefined ? await storedPair(folder, partial.chain) : undefined);
  const { chain, ca, crl, root } = material ?? partial;
  const key = material && keyPem(material);
  const texts = { "tls.key": key, "ca.crt": ca, "tls.crt": chain, "crl.pem": crl, "root.pem": root };
  await makeFolder(folder, PUBLIC_FOLDER);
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
  const isReturning = root === undefined && changes.has("ca.crt") && (await hasP256Root(folder));
  const obsolete: TlsFileName[] = isReturning ? ["root.pem"] : [];
  // The key of a certificate from before the device used its TPM. Any other file of that name is the user's.
  const previous = material === undefined && changes.has("tls.crt") && (await readIfPresent(join(folder, "tls.crt")));
  if (previous && (await storedPair(folder, Buffer.from(previous).toString()))) obsolete.push("tls.key");
  await keepForeignKeys(options, [...changes.keys(), ...obsolete]);
  await replaceFiles(folder, changes, obsolete);
  return [...changes.keys()];
}

/** The keys of a device's certificates are copies from its keystore. Any other key in the folder may be the only copy. */
async function keepForeignKeys(
  { folder, onWarning }: TlsFolderOptions,
  replaced: readonly TlsFileName[],
): Promise<void> {
  const names = replaced.filter((name) => MODES[name] === PRIVATE_FILE && existsSync(join(folder, name)));
  if (names.length === 0 || (await hasDeviceCertificate(folder))) return;
  // Within the folder: the service that reads it could replace a subfolder by a link.
  for (const name of names) {
    const path = await setAside(join(folder, name));
    onWarning?.(
      new SwarmkeepError(`${name} was not the key of a device, and is now ${path}`, {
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

function keyPem({ key }: Pick<TlsMaterial, "key">): string {
  return key.export({ format: "pem", type: "pkcs8" }) as string;
}

/**
 * Returns whether root.pem was written with the folder's ca.crt, which ends with a self-issued certificate only under the
 * P-256 issuer. Any other file of that name is the user's.
 */
async function hasP256Root(folder: string): Promise<boolean> {
  const read = async (name: TlsFileName): Promise<string> =>
    Buffer.from((await readIfPresent(join(folder, name))) ?? []).toString();
  try {
    const root = await read("root.pem");
    const { subject, issuer } = new X509Certificate(root);
    return subject === issuer && (await read("ca.crt")).endsWith(root);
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
 * Has all files on disk before it replaces the first, so that a full disk leaves no key with another key's certificate.
 * Links are replaced: the service that reads the folder could otherwise have root write elsewhere.
 */
async function replaceFiles(
  folder: string,
  changes: ReadonlyMap<TlsFileName, Uint8Array>,
  obsolete: readonly TlsFileName[],
): Promise<void> {
  if (changes.size === 0) return;
  const staged = (name: TlsFileName): string => join(folder, `.${name}.next`);
  let path = folder;
  try {
    for (const [name, content] of changes) await writeAtomically(staged(name), content, MODES[name]);
    // First, since a file is recognised as obsolete by those that are replaced.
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
  }
}

/**
 * Keeps the folder up to date until `signal` is aborted. The hook runs after each change, and once at the start, since
 * an earlier process may have been killed between a change and its hook. A failed hook is reported and repeated with
 * every check until it succeeds. The issuer stays the one of the start, since peers have to change at the same time.
 * @example
 * ```ts
 * const stop = new AbortController();
 * const events = [];
 * const onEvent = (event) => stop.abort(events.push(event));
 * await keepTlsFolder({ agent, keystore, folder, intervalSeconds: 60, onEvent }, stop.signal);
 * events[0].event; // => "written"
 * ```
 */
export async function keepTlsFolder(options: TlsFolderOptions, signal: AbortSignal): Promise<void> {
  const { hook, folder, intervalSeconds, clock = systemClock, random = Math.random } = options;
  const { onEvent = () => undefined } = options;
  const settled = { ...options, issuer: await chosenIssuer(options) };
  let isTold = false;
  let wasListed = false;
  let crlEnds: readonly number[] = [];
  const untold = new Set<TlsFileName>();
  while (!signal.aborted) {
    try {
      const material = await partialTlsMaterial(settled, signal);
      if (material.isListed && !wasListed) options.onWarning?.(listedWarning(options));
      wasListed = material.isListed;
      const files = await writeMaterial(settled, material);
      crlEnds = material.crlEnds;
      if (files.length > 0) onEvent({ event: "written", files });
      for (const name of files) untold.add(name);
      if (hook !== undefined && (!isTold || untold.size > 0)) {
        await runHook(hook, folder, [...untold], signal);
        isTold = true;
        untold.clear();
      }
    } catch (error) {
      if (signal.aborted) return;
      onEvent({ event: "failed", error });
    }
    const pause = pauseSeconds(intervalSeconds, crlEnds, seconds(clock));
    // With jitter, so that the devices of a fleet do not send requests at the same time.
    await clock.sleep(1000 * pause * (0.75 + random() / 2), signal).catch(() => undefined);
  }
}

/**
 * Returns the interval, or half the time until a list expires: TLS software refuses all peers after that. Expired lists
 * do not count, so that a fleet does not flood validators during an outage.
 */
function pauseSeconds(intervalSeconds: number, crlEnds: readonly number[], now: number): number {
  const halves = crlEnds.filter((end) => end > now).map((end) => Math.max((end - now) / 2, SHORTEST_PAUSE_SECONDS));
  return Math.min(intervalSeconds, ...halves);
}

/**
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
