/** What a verifying device writes to flash in a day, with both folders there as in the shipped unit (docs/design/figures.md). */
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
async function measure(isClient: boolean, heads?: number): Promise<number> {
  const listed: ListedDevice[] = [];
  /** Each list has one more device. */
  function entriesAt(now: number): CrlEntry[] {
    do listed.push({ index: listed.length * REVOKED.every, since: now - 60, held: false, ...POLICY });
    while (listed.length < REVOKED.devices);
    const times = { certificatePeriodSeconds, headLifetimeSeconds };
    return [...crlEntries(meshId, listed, now, times, undefined, nativeSha256)];
  }
  const modified = new Map<string, bigint>();
  const blocks = { data: 0, tls: 0 };
  function inspect(folders: readonly string[]): void {
    for (const [i, folder] of folders.entries()) {
      for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
        const path = join(folder, name);
        const file = statSync(path, { bigint: true });
        if (file.isFile() && modified.get(path) !== file.mtimeNs)
          blocks[i === 0 ? "data" : "tls"] += Math.ceil(Number(file.size) / BLOCK_BYTES);
        modified.set(path, file.mtimeNs);
      }
    }
  }
  await verifierDay({ heads, entriesAt, isClient, inspect });
  console.error(`blocks by folder: ${JSON.stringify(blocks)}`);
  return ((blocks.data + blocks.tls) * BLOCK_BYTES) / 1e6;
}

function figure(operation: string, profile: "peer" | "client"): OffchainFigure {
  return {
    operation,
    unit: `MB that \`device run\` writes to its data folder and TLS folder on the first day of a ${profile}, in blocks of 4 KiB, with 1 % of a million devices revoked`,
    goal: 10,
    best: undefined,
    source: undefined,
    measure: (heads?: number) => measure(profile === "client", heads),
  };
}

export const agentFlashMegabytesPerDay = [
  figure("agentFlashMegabytesPerDay", "peer"),
  figure("agentFlashMegabytesPerDayOfClient", "client"),
];
