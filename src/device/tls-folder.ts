/**
 * Keeps a folder with TLS files for other programs up to date (`swarmkeep device run`). Files are replaced atomically, and a hook runs at
 * the start and after each change, for example to reload a server.
 *
 * ```
 * tls.key      private key of the certificate, PKCS#8 PEM, readable by the owner only
 * tls.crt      the device's certificate with its chain
 * ca.crt       the mesh's own certificate, as a trust anchor
 * crl.pem      the newest revocation list
 * ```
 */
import { join, resolve } from "node:path";

import {
  PRIVATE_FILE,
  PUBLIC_FILE,
  PUBLIC_FOLDER,
  makeFolder,
  readIfPresent,
  writeAtomically,
} from "../base/runtime/atomic-file.js";
import { type Clock, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { Agent } from "./agent.js";
import type { SealedKeystore } from "../ca/client/device/keystore.js";
import { failureOf, runShell } from "../ca/client/device/programs.js";
import { tlsMaterial } from "./tls.js";

/** Modes of the files, in the order of writing: a new key before its certificate. */
const MODES = {
  "tls.key": PRIVATE_FILE,
  "ca.crt": PUBLIC_FILE,
  "tls.crt": PUBLIC_FILE,
  "crl.pem": PUBLIC_FILE,
} as const;
export type TlsFileName = keyof typeof MODES;

const HOOK_MILLISECONDS = 60_000;

export interface TlsFolderOptions {
  readonly agent: Agent;
  readonly keystore: Pick<SealedKeystore, "privateKey">;
  readonly folder: string;
  /** Shell command; SWARMKEEP_FOLDER has the folder, and SWARMKEEP_CHANGED the names of new files, if any. */
  readonly hook?: string | undefined;
  /** Seconds between checks for a newer revocation list; the certificate has its own schedule. */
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
  const { agent, keystore, folder } = options;
  const { key, chain, ca, crl } = await tlsMaterial(agent, keystore, signal);
  const contents: Readonly<Record<TlsFileName, string>> = {
    "tls.key": key.export({ format: "pem", type: "pkcs8" }) as string,
    "ca.crt": ca,
    "tls.crt": chain,
    "crl.pem": crl,
  };
  await makeFolder(folder, PUBLIC_FOLDER);
  const changed: TlsFileName[] = [];
  for (const [name, mode] of Object.entries(MODES) as [TlsFileName, number][]) {
    const path = join(folder, name);
    const known = await readIfPresent(path, 1 << 27);
    if (known !== undefined && Buffer.from(known).toString("utf8") === contents[name]) continue;
    // Replaces a link: the service that reads the folder could otherwise have root write elsewhere.
    await writeAtomically(path, contents[name], mode);
    changed.push(name);
  }
  return changed;
}

/**
 * Keeps the folder up to date until `signal` is aborted. The hook runs after each change, and once at the start, since
 * an earlier process may have been killed between a change and its hook. A failed hook is reported and repeated with
 * every check until it succeeds.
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
  let isTold = false;
  const untold = new Set<TlsFileName>();
  while (!signal.aborted) {
    try {
      const files = await writeTlsFolder(options, signal);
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
    // With jitter, so that the devices of a fleet do not send requests at the same time.
    await clock.sleep(1000 * intervalSeconds * (0.75 + random() / 2), signal).catch(() => undefined);
  }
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
