/** The CRL for 100,000 revoked devices with two year-long certificates each, at the default parameters. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { agreedList } from "../../test/ca/node/revocation/agreed-list.js";
import { LARGE, twoCertificatesEach, yearLedger } from "../../test/ca/node/revocation/year-ledger.js";
import type { OffchainFigure } from "../figure.js";

const DEVICES = 100_000;

async function measure(): Promise<{ bytes: number; seconds: number }> {
  const [ledger, folder] = [await yearLedger(), await mkdtemp(join(tmpdir(), "swarmkeep-crl-"))];
  const issued = await IssuedStore.open(folder);
  try {
    await issued.certificates.store(twoCertificatesEach(DEVICES));
    ledger.flip("revoked", LARGE, DEVICES);
    const before = process.cpuUsage();
    const list = await agreedList({ ...ledger, lists: ledger.newLists(), stores: [issued, issued, issued] });
    const { user, system } = process.cpuUsage(before);
    return { bytes: list.length, seconds: (user + system) / 1e6 };
  } finally {
    await issued.close();
    await rm(folder, { recursive: true });
  }
}

let measured: ReturnType<typeof measure> | undefined;
const common = { best: undefined, source: undefined };

export const crlBytesPerDevice: OffchainFigure = {
  ...common,
  operation: "crlBytesPerDevice",
  unit: "bytes for each of 100,000 revoked devices with two year-long certificates",
  goal: 150,
  measure: async () => (await (measured ??= measure())).bytes / DEVICES,
};

export const crlSeconds100k: OffchainFigure = {
  ...common,
  operation: "crlSeconds100k",
  unit: "s of one member's processor time to read its record and build that list",
  goal: undefined,
  measure: async () => (await (measured ??= measure())).seconds,
};
