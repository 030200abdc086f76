/** The data folder of a local mesh, and its settings from one start to the next. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { expectAnvil } from "../base/ledger/anvil-program.js";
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
  /** Protects only this mesh, since it is stored beside the encrypted files. */
  readonly passphrase: string;
  readonly passphraseFile: string;
  /** New place of an earlier start's data, if this one does not continue it. */
  readonly setAside: string | undefined;
}

type State = Pick<
  Workspace,
  "persist" | "chainPort" | "gatewayPort" | "validatorPorts" | "scopes" | "node" | "rpc" | "epochSeconds"
>;

export interface WorkspaceOptions {
  /** Role of the data folder, so that one command does not move aside the data of another. */
  readonly role: string;
  readonly persist: boolean;
  readonly fresh: boolean;
  /** For a new mesh, like the following settings. */
  readonly validators: number;
  /** Port of the chain, which the others follow. By default free ones are chosen. */
  readonly port?: number | undefined;
  readonly scopes?: readonly string[] | undefined;
  readonly node?: Workspace["node"];
  /** Address of a development node. */
  readonly rpc?: string | undefined;
  readonly epochSeconds?: number | undefined;
}

/** Opens the folder, or moves an earlier one aside and creates a new one. */
export async function openWorkspace(path: string, options: WorkspaceOptions): Promise<Workspace> {
  const { role } = options;
  let setAside: string | undefined;
  let folder = await openDataFolder(path, role).catch(async (error: unknown) => {
    const isDamaged = error instanceof SwarmkeepError && error.code === "folder-damaged";
    if (!isDamaged || !options.fresh) throw error;
    // Checks the lock first, before the content is read.
    setAside = await setFolderAside(path);
    return openDataFolder(path, role);
  });
  const content = await readIfPresent(folder.file(STATE_FILE));
  let next: State;
  let nodeWasReset: boolean;
  try {
    // Data that is moved aside may be damaged.
    const state = options.fresh ? undefined : parseState(content, folder.file(STATE_FILE));
    const kept = state?.persist === true && options.persist ? state : undefined;
    const rpc = options.rpc ?? kept?.rpc?.url;
    // Another node says nothing about the mesh's chain.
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
  const { persist, scopes, node, epochSeconds } = options;
  const rpc = options.rpc === undefined ? undefined : await markNode(options.rpc);
  // Before the folder is tied to anvil, so that the remedies work without --fresh.
  if (persist && rpc === undefined && node === undefined) await expectAnvil();
  const [chainPort = 0, gatewayPort = 0, ...validatorPorts] = await portsFor(options);
  return { persist, chainPort, gatewayPort, validatorPorts, scopes, node, rpc, epochSeconds };
}

/** Returns ports for the chain, a gateway, and each validator. @throws SwarmkeepError `port-taken` */
async function portsFor({ validators, port }: WorkspaceOptions): Promise<number[]> {
  const count = validators + 2;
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

function parseState(content: Uint8Array | undefined, path: string): State | undefined {
  if (content === undefined) return undefined;
  try {
    const state = JSON.parse(Buffer.from(content).toString("utf8")) as State;
    const { persist, chainPort, gatewayPort, validatorPorts, scopes, node, rpc, epochSeconds } = state;
    const ports: readonly unknown[] = [chainPort, gatewayPort, ...validatorPorts];
    const areScopes =
      scopes === undefined || (Array.isArray(scopes) && scopes.every((scope) => isScope(String(scope))));
    const isNode = node === undefined || node === "geth";
    const isMark =
      rpc === undefined || (URL.canParse(rpc.url) && Number.isSafeInteger(rpc.number) && typeof rpc.hash === "string");
    if (
      typeof persist === "boolean" &&
      areScopes &&
      isNode &&
      isMark &&
      Number.isInteger(epochSeconds ?? 0) &&
      ports.every((port) => Number.isInteger(port))
    ) {
      return { persist, chainPort, gatewayPort, validatorPorts, scopes, node, rpc, epochSeconds };
    }
    throw new TypeError("a field is missing");
  } catch (cause) {
    throw new SwarmkeepError(`${path} has invalid content`, {
      kind: "environment",
      code: "folder-damaged",
      advice: "Start with --fresh, which moves the folder aside and creates a new one.",
      details: { path },
      cause,
    });
  }
}
