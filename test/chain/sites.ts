/** Folders of ledger nodes on loopback, and their chain file. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

import { Wallet } from "ethers";

import { freePorts } from "../../src/base/net/free-ports.js";
import { httpRequest } from "../../src/base/net/http-request.js";
import type { ChainFile } from "../../src/chain/chain-file.js";
import { foundChain } from "../../src/chain/founding.js";
import { type NodeFolder, initialiseNode, readOwnApproval } from "../../src/chain/node-folder.js";
import { serveLink } from "../../src/chain/node/link.js";
import { ABILITIES } from "../../src/chain/node/readiness.js";
import {
  type ChainNode,
  type Change,
  type Roster,
  type Step,
  rosterDigest,
  signApproval,
} from "../../src/chain/roster.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { scratchFolder } from "../base/runtime/scratch.js";

export interface Site {
  readonly data: string;
  readonly folder: NodeFolder;
  readonly node: ChainNode;
}

export interface Consortium {
  /** The four founders, and a newcomer. */
  readonly sites: readonly [Site, Site, Site, Site, Site];
  readonly chain: ChainFile;
  readonly path: string;
}

export const FOUNDER = Wallet.createRandom();

export function skipWithout(context: Mocha.Context, ...programs: string[]): void {
  const absent = programs.find((name) => spawnSync(name, ["version"]).error !== undefined);
  if (absent === undefined) return;
  console.log(`      skipped: ${absent} is not installed`);
  context.skip();
}

export async function site(name: string): Promise<Site> {
  const [rpcPort = 0, first] = await freePorts(4);
  const [data, listen] = [await scratchFolder(), `127.0.0.1:${first}`];
  const folder = await initialiseNode(data, { listen, endpoint: listen, rpcPort });
  return { data, folder, node: { name, ...folder.identity } };
}

export async function rpc({ folder }: Site, method: string, ...params: unknown[]): Promise<unknown> {
  const { body } = await httpRequest(`http://127.0.0.1:${folder.settings.rpcPort}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }),
    maximumBytes: 1 << 20,
    milliseconds: 5_000,
  });
  return JSON.parse(body.toString()).result;
}

/** Answers on a site's link port as its running node would. */
export function answerAsNode({ folder }: Site, roster: Roster): ReturnType<typeof serveLink> {
  const status = { height: 9, base: 1, time: Math.floor(Date.now() / 1_000), isCatchingUp: false, votesFrom: 1 };
  return serveLink(folder, {
    roster: () => roster,
    report: async () => ({
      ...status,
      roster: rosterDigest(roster),
      abilities: ABILITIES,
      approval: (await readOwnApproval(folder))?.approvals[0],
    }),
    askComet: () => Promise.reject(new Error("no engine")),
    silences: async () => new Map(),
    onConsent: () => undefined,
  });
}

/** @param founders how many of the sites vote from the start */
export async function consortium(founders = 4): Promise<Consortium> {
  const sites = [await site("a"), await site("b"), await site("c"), await site("d"), await site("e")] as const;
  const path = join(await scratchFolder(), "chain.json");
  const nodes = sites.slice(0, founders).map(({ node }) => node);
  const plan = {
    founder: FOUNDER.address,
    nodes,
    members: [],
    registrars: [],
    parameters: CHAIN_PARAMETERS.consortium,
  };
  return { sites, path, chain: await foundChain(path, plan) };
}

/** Returns the replacement of the fourth founder by the newcomer, with the approvals of `seats`. */
export function changeBy(world: Consortium, seats: number[], until: number, from: Roster = world.chain.roster): Change {
  return approved(world, from, { seat: 3, node: world.sites[4].node }, seats, until);
}

/** Returns a step with the approvals of the nodes in the places `seats` of `from`. */
export function approved({ sites }: Consortium, from: Roster, step: Step, seats: number[], until: number): Change {
  const approvals = seats.map((by) => {
    const { folder } = sites.find(({ node }) => node.name === from.nodes[by]?.name) as Site;
    return { by, until, signature: signApproval(folder.tls.key, from, step, until) };
  });
  return { from, ...step, approvals };
}
