/** Stores a daemon's recent spending, so that its limits apply across restarts. */
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { waitForLock } from "../../base/runtime/lock.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

const FILE = "spent.json";
const MAXIMUM = { entries: 65_536, bytes: 16 << 20, wei: 1n << 256n } as const;
const PATIENCE_MILLISECONDS = 30_000;

const WEI = v.bigint("an amount", MAXIMUM.wei);
/** Hours are counted from 1970. */
const SPENT = v.object({
  /** The sum of the maximum fees, per hour and purpose. */
  fees: v.list(v.object({ hour: v.integer(), purpose: v.text("a name", /./), wei: WEI }), MAXIMUM.entries),
  /** The fee that was counted for each of the last nonces. */
  nonces: v.list(v.object({ nonce: v.integer(), wei: WEI }), MAXIMUM.entries),
  /** Every signed version of each stake payment. These entries never expire, so that no registry is paid twice. */
  stakes: v.list(
    v.object({
      hour: v.integer(),
      nonce: v.integer(),
      to: v.text("an address", /^0x[0-9a-f]{40}$/),
      hash: v.text("a hash", /^0x[0-9a-f]{64}$/),
    }),
    MAXIMUM.entries,
  ),
});
export type Spent = v.InferOutput<typeof SPENT>;

/** @throws SwarmkeepError `spending-damaged`, and file errors */
export async function readSpent(folder: string): Promise<Spent> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path, MAXIMUM.bytes);
  if (content === undefined) return { fees: [], nonces: [], stakes: [] };
  const damaged = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`the record of spending ${path} cannot be read: ${problem}`, {
      kind: "environment",
      code: "spending-damaged",
      advice: "Remove the file. The daemon then counts its fees and stakes from zero.",
      details: { path },
    });
  return v.readEdited(SPENT, content, damaged);
}

/** Applies `change` to the record and stores it. Several processes may share the folder. @throws as `readSpent` */
export async function changeSpent<T>(folder: string, change: (spent: Spent) => T): Promise<T> {
  await makeFolder(folder);
  const lock = await waitForLock(folder, PATIENCE_MILLISECONDS);
  try {
    const spent = await readSpent(folder);
    const before = encode(spent);
    const result = change(spent);
    const after = encode(spent);
    if (after !== before) await writeAtomically(join(folder, FILE), after);
    return result;
  } finally {
    // Ignore a failed release: the change is already stored, and the next call takes over the lock.
    await lock.release().catch(() => undefined);
  }
}

function encode(spent: Spent): string {
  return `${JSON.stringify(spent, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value))}\n`;
}
