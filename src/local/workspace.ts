/** The data folder of a local mesh, and its settings from one start to the next. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { expectAnvil } from "../ledger/anvil-program.js";
import { areFree, freePorts } from "../base/net/free-ports.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { type DataFolder, openDataFolder, setAside as setFolderAside } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { isScope } from "../base/statements/scope.js";
import { type NodeMark, markNode, wasReset } from "./development-node.js";

const STATE_FILE = "start.json";
export const PASSPHRASE_FILE = "passphrase";

export interface Workspace {
  readonly folder: DataFolder;
  /** Whether the chain is kept over restarts. */
  readonly persist: boolean;
  /** Whether this folder has a chain of an earlier start. */
  readonly continues: boolean;
  /** Ports on loopback: the chain's, the gateway's, and each validator's. */
  readonly chainPort: number;
  readonly gatewayPort: number;
  readonly validatorPorts: readonly number[];
  /** How many of the validators have no seat in a committee, if any. */
  readonly spares?: number | undefined;
  /** Scopes for which registrars may certify devices, if they were chosen. */
  readonly scopes?: readonly string[] | undefined;
  /** Set if an installed program runs the chain, instead of the embedded one. */
  readonly node?: "geth" | undefined;
  /** Set if the chain is that of a development node that the user runs. */
  readonly rpc?: NodeMark | undefined;
  /** Whether the earlier data was moved aside because that node had lost its chain. */
  readonly nodeWasReset?: boolean;
  /** Seconds between two resharings of the group keys, if they were chosen. */
  readonly epochSeconds?: number | undefined;
  /** The passphrase is stored beside the encrypted files, so it is suitable only for a local mesh. */
  readonly passphrase: string;
  readonly passphraseFile: string;
  /** Where an earlier start's data was moved, if this start does not reuse it. */
  readonly setAside: string | undefined;
}

type State = Pick<
  Workspace,
  "persist" | "chainPort" | "gatewayPort" | "validatorPorts" | "spares" | "scopes" | "node" | "rpc" | "epochSeconds"
>;

export interface WorkspaceOptions {
  /** Role of the data folder, so that one command does not move aside the data of another. */
  readonly role: string;
  readonly persist: boolean;
  readonly fresh: boolean;
  /** The number of seats. This and the following settings apply only to a new mesh. */
  readonly validators: number;
  /** The number of further validators. */
  readonly spares?: number | undefined;
  /**
   * Port of the chain. The gateway and the validators get the following port numbers. By default free ports are chosen.
   */
  readonly port?: number | undefined;
  readonly scopes?: readonly string[] | undefined;
  readonly node?: Workspace["node"];
  /** Address of a development node. */
  readonly rpc?: string | undefined;
  readonly epochSeconds?: number | undefined;
}

/** Returns the number of seats with which the mesh was founded. */
export function seatsOf({ validatorPorts, spares = 0 }: Pick<Workspace, "validatorPorts" | "spares">): number {
  return validatorPorts.length - spares;
}

/** Opens the folder, or moves an earlier one aside and creates a new one. */
export async function openWorkspace(path: string, options: WorkspaceOptions): Promise<Workspace> {
  const { role } = options;
  let setAside: string | undefined;
  let folder = await openDataFolder(path, role).catch(async (error: unknown) => {
    const isDamaged = error instanceof SwarmkeepError && error.code === "folder-damaged";
    if (!isDamaged || !options.fresh) throw error;
    // No mesh is running in this folder: `openDataFolder` takes the lock before it can report damage.
    setAside = await setFolderAside(path);
    return openDataFolder(path, role);
  });
  const content = await readIfPresent(folder.file(STATE_FILE));
  let next: State;
  let nodeWasReset: boolean;
  try {
    // With --fresh, do not parse the old state, which may be damaged.
    const state = options.fresh ? undefined : parseState(content, folder.file(STATE_FILE));
    const kept = state?.persist === true && options.persist ? state : undefined;
    const rpc = options.rpc ?? kept?.rpc?.url;
    // Check for a reset only on the node that the mesh used before.
    nodeWasReset =
      kept?.rpc !== undefined && kept.rpc.url === rpc && options.node === undefined && (await wasReset(kept.rpc));
    if (kept !== undefined && !nodeWasReset) {
      return { folder, ...kept, continues: true, setAside: undefined, ...(await passphraseOf(folder)) };
    }
    next = await firstState({ ...options, rpc });
  } catch (error) {
    await folder.close();
    throw error;
  }
  if (content !== undefined) {
    setAside = await folder.setAside();
    folder = await openDataFolder(path, role);
  }
  const passphrase = await passphraseOf(folder);
  await writeAtomically(folder.file(STATE_FILE), `${JSON.stringify(next)}\n`);
  return { folder, ...next, continues: false, nodeWasReset, setAside, ...passphrase };
}

async function firstState(options: WorkspaceOptions): Promise<State> {
  const { persist, spares, scopes, node, epochSeconds } = options;
  const rpc = options.rpc === undefined ? undefined : await markNode(options.rpc);
  // Check for anvil before saving the choice of node, so that the user can choose another node without --fresh.
  if (persist && rpc === undefined && node === undefined) await expectAnvil();
  const [chainPort = 0, gatewayPort = 0, ...validatorPorts] = await portsFor(options);
  return { persist, chainPort, gatewayPort, validatorPorts, spares, scopes, node, rpc, epochSeconds };
}

/** Returns ports for the chain, a gateway, and each validator. @throws SwarmkeepError `port-taken` */
async function portsFor({ validators, spares = 0, port }: WorkspaceOptions): Promise<number[]> {
  const count = validators + spares + 2;
  if (port === undefined) return freePorts(count);
  const ports = Array.from({ length: count }, (_, i) => port + i);
  if (await areFree(ports)) return ports;
  throw new SwarmkeepError(`another program uses one of the ports ${port} to ${port + count - 1} of this machine`, {
    kind: "environment",
    code: "port-taken",
    advice: "Choose another --port, or omit it to use free ports.",
    details: { port, count },
  });
}

async function passphraseOf(folder: DataFolder): Promise<{ passphrase: string; passphraseFile: string }> {
  const passphraseFile = folder.file(PASSPHRASE_FILE);
  const existing = await readIfPresent(passphraseFile, 4_096);
  if (existing !== undefined) return { passphrase: Buffer.from(existing).toString("utf8").trim(), passphraseFile };
  const passphrase = bytesToHex(randomBytes(16));
  await writeAtomically(passphraseFile, `${passphrase}\n`);
  return { passphrase, passphraseFile };
}

const STATE = v.object({
  persist: v.boolean(),
  chainPort: v.safeInteger,
  gatewayPort: v.safeInteger,
  validatorPorts: v.array(v.safeInteger),
  spares: v.optional(v.safeInteger),
  scopes: v.optional(v.array(v.text("a scope", isScope))),
  node: v.optional(v.literal("geth")),
  rpc: v.optional(
    v.object({ url: v.text("a URL", (url) => URL.canParse(url)), number: v.safeInteger, hash: v.string() }),
  ),
  epochSeconds: v.optional(v.safeInteger),
});

function parseState(content: Uint8Array | undefined, path: string): State | undefined {
  if (content === undefined) return undefined;
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "folder-damaged",
      advice: "Start with --fresh, which moves the folder aside and creates a new one.",
      details: { path },
    });
  return v.readJson(STATE, content, damaged);
}
