/** The record of what a daemon has signed recently, which makes its limits hold across restarts. */
import { join } from "node:path";

import { JsonFields } from "../../encoding/json-fields.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../runtime/atomic-file.js";
import { waitForLock } from "../../runtime/lock.js";
import { SwarmkeepError } from "../../statements/errors.js";
import { parseJsonObject } from "../../statements/json.js";
import { decodeText } from "../../statements/text.js";

const FILE = "spent.json";
const MAXIMUM = { entries: 65_536, bytes: 16 << 20, wei: 1n << 256n } as const;
const PATIENCE_MILLISECONDS = 30_000;

/** Hours are counted from 1970. */
export interface Spent {
  /** Sums of the highest possible fees. */
  fees: { hour: number; purpose: string; wei: bigint }[];
  /** The fee that was counted for each of the last nonces. */
  nonces: { nonce: number; wei: bigint }[];
  /** Each signed version of the transactions with a stake. They do not expire: a registry is paid once. */
  stakes: { hour: number; nonce: number; to: string; hash: string }[];
}

/** @throws SwarmkeepError `spending-damaged`, and those of files */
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
  const object = parseJsonObject(decodeText(content), damaged);
  const fields = new JsonFields(object, ({ name, wanted }) => damaged(`${name} must be ${wanted}`));
  const list = (name: string): JsonFields[] => fields.objects(name, MAXIMUM.entries);
  const weiOf = (one: JsonFields): bigint => one.bigint("wei", "an amount", MAXIMUM.wei);
  return {
    fees: list("fees").map((one) => ({
      hour: one.integer("hour"),
      purpose: one.text("purpose", "a name", /./),
      wei: weiOf(one),
    })),
    nonces: list("nonces").map((one) => ({ nonce: one.integer("nonce"), wei: weiOf(one) })),
    stakes: list("stakes").map((one) => ({
      hour: one.integer("hour"),
      nonce: one.integer("nonce"),
      to: one.text("to", "an address", /^0x[0-9a-f]{40}$/),
      hash: one.text("hash", "a hash", /^0x[0-9a-f]{64}$/),
    })),
  };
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
    // The change is stored, and the next one takes over a lock that could not be released.
    await lock.release().catch(() => undefined);
  }
}

function encode(spent: Spent): string {
  return `${JSON.stringify(spent, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value))}\n`;
}
