/** Appends a batch of attestation records to the log: one record, and the share of each in 1,024. And enforces a deadline. */
import { hexlify, sha256 } from "ethers";
import { network } from "hardhat";

import {
  append,
  enforce,
  headOf,
  logDeadlines,
  loggedBatch,
  withLog,
} from "../../test/contracts/attestation-log-fixture.js";
import { gasOf } from "../../test/contracts/mesh.js";
import { tableOfMillion } from "../attestation-costs.js";
import type { GasFigure } from "../figure.js";

/** Returns the gas of a later batch. The first batch costs more, because it initialises storage. */
async function gasOfBatch(records: bigint): Promise<number> {
  const { mesh, log } = await withLog(await network.create());
  const root = sha256("0x00");
  await append(mesh, log, loggedBatch({ root }));
  const previousHead = hexlify(await headOf(mesh, log, loggedBatch({ root })));
  return Number(
    await gasOf(append(mesh, log, loggedBatch({ number: 2n, previousHead, root, records, deadlines: sha256("0x01") }))),
  );
}

export const attestSingle: GasFigure = {
  operation: "attestSingle",
  goal: 300_000,
  best: 50_000,
  source: "EAS, by a single account; 493,000 with evidence judged by a contract (Automata DCAP)",
  measure: () => gasOfBatch(1n),
};

const RECORDS = 1_024;

export const attestBatch1024PerRecord: GasFigure = {
  operation: "attestBatch1024PerRecord",
  goal: 250,
  best: 50_000,
  source: "EAS",
  measure: async () => Math.ceil((await gasOfBatch(BigInt(RECORDS))) / RECORDS),
};

/** Holds a device among 256 with a deadline, in a table of 4,096 words. */
export const attestEnforceOf1M: GasFigure = {
  operation: "attestEnforceOf1M",
  goal: undefined,
  best: undefined,
  source: undefined,

  async measure() {
    const { mesh, log } = await withLog(await network.create());
    await log.connect(mesh.registrar).changePolicy(1, "0x01");
    const table = tableOfMillion(await mesh.on.networkHelpers.time.latest());
    await logDeadlines(mesh, log, table);
    return Number(await gasOf(enforce(mesh, log, table, table.words.slice(0, 1))));
  },
};
