/** What a verifying device writes to its data folder in a day (docs/design/figures.md). */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import { nativeSha256 } from "../../src/base/runtime/sha256.js";
import { type ListedDevice, crlEntries } from "../../src/ca/core/crl.js";
import type { CrlEntry } from "../../src/ca/core/x509/x509-crl.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { meshId } from "../../test/ca/core/fixtures.js";
import type { OffchainFigure } from "../figure.js";
import { verifierDay } from "./verifier-day.js";

const REVOKED = { devices: 10_000, every: 100 } as const;
const BLOCK_BYTES = 4_096;
/** The defaults of `fleet provision` and `fleet register`. */
const POLICY = { maximumLifetime: 86_400, quota: 4 };
const { headLifetimeSeconds, certificatePeriodSeconds } = PUBLIC_PARAMETERS;

/** @param heads the number of lists in a trial, which counts only the time that they cover */
async function measure(heads?: number): Promise<number> {
  const listed: ListedDevice[] = [];
  /** Each list has one more device. */
  function entriesAt(now: number): CrlEntry[] {
    do listed.push({ index: listed.length * REVOKED.every, since: now - 60, held: false, ...POLICY });
    while (listed.length < REVOKED.devices);
    const times = { certificatePeriodSeconds, headLifetimeSeconds };
    return [...crlEntries(meshId, listed, now, times, undefined, nativeSha256)];
  }
  const modified = new Map<string, bigint>();
  let blocks = 0;
  function inspect(folder: string): void {
    for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
      const file = statSync(join(folder, name), { bigint: true });
      if (file.isFile() && modified.get(name) !== file.mtimeNs) blocks += Math.ceil(Number(file.size) / BLOCK_BYTES);
      modified.set(name, file.mtimeNs);
    }
  }
  await verifierDay({ heads, entriesAt, inspect });
  return (blocks * BLOCK_BYTES) / 1e6;
}

export const agentFlashMegabytesPerDay: OffchainFigure = {
  operation: "agentFlashMegabytesPerDay",
  unit: "MB that `device run` writes to its data folder on its first day, in blocks of 4 KiB, with 1 % of a million devices revoked",
  goal: 10,
  best: undefined,
  source: undefined,
  measure,
};
