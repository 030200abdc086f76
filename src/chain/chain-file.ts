/** `chain.json`: the public file from which every node derives the genesis of both engines, and finds its peers. */
import * as v from "../base/encoding/schema.js";
import { PUBLIC_FILE, readLimited, writeAtomically } from "../base/runtime/atomic-file.js";
import { type Roster, ROSTER, readChainData } from "./roster.js";
import { LATEST_TIME } from "./rules.js";

export const CHAIN_FILE = "chain.json";
const FORMAT = 1;
const MAXIMUM_ACCOUNTS = 4_096;

export interface ChainGenesis {
  /** Seconds since 1970. */
  readonly time: number;
  readonly balances: readonly { readonly account: string; readonly wei: string }[];
  readonly founders: Roster;
}

export interface ChainFile {
  readonly genesis: ChainGenesis;
  /** The newest roster that the file's writer knew. */
  readonly roster: Roster;
}

const BALANCE = v.object({
  account: v.text("an address", /^0x[0-9a-fA-F]{40}$/),
  wei: v.pipe(v.bigint("an amount in wei", 1n << 128n), v.transform(String)),
});
const CHAIN = v.object({
  format: v.integer(FORMAT, FORMAT),
  time: v.integer(LATEST_TIME),
  balances: v.list(BALANCE, MAXIMUM_ACCOUNTS),
  founders: ROSTER,
  roster: v.optional(ROSTER),
});

/** @throws SwarmkeepError `bad-chain-data`, and those of files */
export async function readChainFile(path: string): Promise<ChainFile> {
  return parseChainFile(await readLimited(path), path);
}

/** @throws SwarmkeepError `bad-chain-data` */
export function parseChainFile(content: Uint8Array | string, source: string): ChainFile {
  const { time, balances, founders, roster = founders } = readChainData(CHAIN, content, source);
  return { genesis: { time, balances, founders }, roster };
}

export function formatChainFile({ genesis, roster }: ChainFile): string {
  const fields = { format: FORMAT, ...genesis, ...(roster.serial > 0 && { roster }) };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

export function writeChainFile(path: string, chain: ChainFile): Promise<void> {
  return writeAtomically(path, formatChainFile(chain), PUBLIC_FILE);
}
