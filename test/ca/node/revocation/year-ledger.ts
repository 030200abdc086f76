/** A ledger with the default parameters and year-long fleets. Heads, ticks and blocks have the same numbers. */
import { hexlify, toBeHex } from "ethers";

import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { nativeSha256 } from "../../../../src/base/runtime/sha256.js";
import type { DrlHead } from "../../../../src/ca/core/drl.js";
import { meshSerials } from "../../../../src/ca/core/mesh-serials.js";
import { periodAt, spanOf } from "../../../../src/ca/core/periods.js";
import { RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { type Entry, certificateEntry, digits, hexOf } from "../../../../src/ca/record/entries.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { applierTo, registerFleet } from "../../../ledger/support/events.js";
import { NOW, facts, identify, makeCrossCertificate, makeRoot, meshId } from "../../core/fixtures.js";
import { madeRoot } from "../../../issuer/core/made-chain.js";

export const DAY = 86_400;
const YEAR = { maximumLifetime: 365 * DAY, quota: 4 };
const TIMES = { certificatePeriodSeconds: DAY, headLifetimeSeconds: 1_800, secondListFormat: true };
/** The first devices of two registrars. The small one has 256 devices, and the large one a million. */
export const [SMALL, LARGE] = [0, 256];

const serialOf = meshSerials(meshId, nativeSha256);

/** Returns a member's entry for a certificate. @param at a time in its period */
export function issuedEntry(
  index: number,
  notBefore = NOW,
  { k = 0, lifetime = 365 * DAY, at = notBefore } = {},
): Entry {
  const serial = hexOf(serialOf(index, periodAt(at, TIMES, spanOf(YEAR, TIMES, lifetime)), k));
  return certificateEntry({ index, notBefore, expires: notBefore + lifetime, serial, key: digits(0, 32), way: "own" });
}

/** Returns the entries of the large fleet's first devices, each of which has renewed once. */
export function twoCertificatesEach(devices: number): Entry[] {
  return Array.from({ length: 2 * devices }, (_, i) => issuedEntry(LARGE + (i >> 1), NOW - (i % 2 ? 1 : 240) * DAY));
}

export type YearLedger = Awaited<ReturnType<typeof yearLedger>>;

export async function yearLedger(keys = facts.keys) {
  const projection = new Projection();
  const apply = applierTo(projection);
  const parameters = { certificatePeriodSeconds: BigInt(DAY), headLifetimeSeconds: 1_800n };
  apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters });
  const { rootCertificate } = identify(projection, await makeRoot());
  const { certificate: root, sign } = await madeRoot(1, NOW);
  for (const certificate of [
    await createCrossCertificate({ ...root, root: root.encoded, facts, secondListFormat: true, sign }),
    await makeCrossCertificate(rootCertificate, { ...facts, keys }),
  ]) {
    apply("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(certificate) });
  }
  registerFleet(projection, { fleetId: 1, base: SMALL, count: 256, policy: YEAR, registrar: toBeHex(1, 20) });
  registerFleet(projection, { fleetId: 2, base: LARGE, count: 1_000_000, policy: YEAR, registrar: toBeHex(2, 20) });
  const ticks = { parameters: { tickSeconds: 1, headSeconds: 1 }, referenceBlock: async (tick: number) => tick };
  const head: DrlHead = { number: 10, root: meshId, words: 1, blockNumber: 10, issued: NOW, expires: NOW + 1_800 };
  const times = { registered: NOW - 400 * DAY, listed: NOW };
  const timeOf = async (block: number): Promise<number> => (block <= 1 ? times.registered : times.listed);
  return {
    projection,
    times,
    head,
    finalised: { number: 99, hash: "", parentHash: "", stateRoot: "", timestamp: NOW },
    newLists: () => new RevocationFiles({ projection, ticks: ticks as never, generation: 1, meshId, timeOf }),
    /** Flips the bits of devices from `first` on, which begins a word. */
    flip(bitmap: "revoked" | "held", first: number, count: number, block = 8): void {
      for (let done = 0; done < count; done += 256) {
        const entry =
          toBeHex((first + done) / 256, 4) + toBeHex(2n ** BigInt(Math.min(256, count - done)) - 1n, 32).slice(2);
        projection.bitmap.change(block, entry, (before, mask) => ({ ...before, [bitmap]: before[bitmap] ^ mask }));
      }
    },
  };
}
