/**
 * Warns before the certificate or a CRL in a TLS folder expires. It reads the files, apart from the work that renews
 * them: validators without a quorum serve their last list without an error, and a request may hang for minutes.
 */
import { join } from "node:path";

import { pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { timeLeftText, when } from "../../base/statements/time.js";
import { type Validity, datedFiles, readValidities } from "./file-validity.js";
import type { TlsFolderOptions } from "./tls-folder.js";

/** Renewals are due when a third of a lifetime is left at the latest, and a root's CRL is renewed a month ahead. */
const WARNED = { partOfLifetime: 1 / 4, mostSeconds: 7 * 86_400 } as const;
/** Seconds between two readings. `unknown` applies while a file is missing or has expired. */
const PAUSE = { least: 10, unknown: 60, most: 3_600 } as const;

type Options = Pick<TlsFolderOptions, "agent" | "folder" | "crl" | "clock" | "onWarning">;

/** Warns once of each file that is about to expire. @returns the seconds until the next reading is due */
export async function warnOfEndingFiles({ agent, folder, crl, onWarning }: Options): Promise<number> {
  const pauses: number[] = [PAUSE.most];
  for (const name of datedFiles(crl)) {
    const [path, now] = [join(folder, name), agent.now()];
    // The work that writes the files replaces or reports one that is unreadable or has expired.
    const all = await readValidities(folder, name);
    const [first] = all.toSorted((a, b) => warnsFrom(a) - warnsFrom(b));
    if (first === undefined || first.expires <= now) pauses.push(PAUSE.unknown);
    else if (now < warnsFrom(first)) pauses.push(warnsFrom(first) - now);
    else {
      onWarning?.(fileEnding(path, first.expires, now));
      pauses.push((first.expires - now) / 2);
    }
  }
  return Math.max(PAUSE.least, Math.min(...pauses));
}

/** Runs until the signal is aborted. The first pause lets a device that was switched off replace its files. */
export async function watchEndingFiles(options: Options, signal: AbortSignal): Promise<void> {
  if (options.onWarning === undefined) return;
  await pause(1000 * PAUSE.least, signal, options.clock);
  while (!signal.aborted) await pause(1000 * (await warnOfEndingFiles(options)), signal, options.clock);
}

function warnsFrom({ issued, expires }: Validity): number {
  return expires - Math.min(WARNED.mostSeconds, WARNED.partOfLifetime * (expires - issued));
}

function fileEnding(path: string, expires: number, now: number): SwarmkeepError {
  return new SwarmkeepError(
    `${path} has not been renewed, and expires in ${timeLeftText(expires - now)}, at ${when(expires)}; then TLS connections fail`,
    {
      kind: "network",
      code: "tls-file-ending",
      advice: "Run `swarmkeep doctor` on this device: it shows whether the validators are reachable and have a quorum.",
      details: { path, expires },
    },
  );
}
