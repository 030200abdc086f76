/** The count of votes, on a simulated chain. `node/supervisor.scenario.test.ts` reads the commits of real engines. */
import { createHash } from "node:crypto";

import { expect } from "chai";

import type { Clock } from "../../src/base/runtime/clock.js";
import type { PeerReport } from "../../src/chain/node/link.js";
import type { ChainNode } from "../../src/chain/roster.js";
import { type Votes, readVotes } from "../../src/chain/votes.js";

const NODES = ["a", "b", "c", "d"].map((name) => ({ name, endpoint: name, voteKey: name.repeat(64) }) as ChainNode);
const HEIGHT = 1_000;

interface Scene {
  /** Returns the names in the commit that `source` shows for the block that is `depth` below the newest. */
  readonly signers?: (depth: number, source: string) => string;
  /** The node whose votes are for no block. */
  readonly abstains?: string;
  readonly unreachable?: string;
  readonly isHalted?: boolean;
  /** Of the newest block, by the local clock. */
  readonly ageSeconds?: number;
  readonly claims?: Readonly<Record<string, Partial<PeerReport>>>;
}

/** Reads the votes beside the node `a`. Blocks are two seconds apart. */
async function votesIn(scene: Scene): Promise<Votes & { readonly states: string; readonly requests: number }> {
  const { signers = () => "abcd", unreachable = "", isHalted = false, ageSeconds = 2, claims = {} } = scene;
  let [now, requests] = [0, 0];
  const clock: Clock = { now: () => now, steady: () => now, sleep: async (time) => void (now += time) };
  const ask = async (source: ChainNode, request: object): Promise<string> => {
    requests++;
    const newest = HEIGHT + (isHalted ? 0 : Math.floor(now / 2_000));
    const height = Number((request as { params: { height?: string } }).params.height ?? newest);
    const signatures = NODES.map(({ name, voteKey }) => {
      const address = createHash("sha256").update(voteKey, "hex").digest("hex").slice(0, 40).toUpperCase();
      if (!signers(newest - height, source.name).includes(name)) return { block_id_flag: 1, validator_address: "" };
      return { block_id_flag: name === scene.abstains ? 3 : 2, validator_address: address };
    });
    return JSON.stringify({ result: { signed_header: { header: { height: `${height}` }, commit: { signatures } } } });
  };
  const report = { height: HEIGHT, base: 1, time: -ageSeconds, isCatchingUp: false, roster: "", votesFrom: HEIGHT };
  const reports = NODES.map((node) =>
    unreachable.includes(node.name) ? undefined : ({ ...report, node, ...claims[node.name] } as PeerReport),
  );
  const roster = { chainId: 1, serial: 0, nodes: NODES };
  const votes = await readVotes({ link: { ask }, roster, reports, seat: 0, clock });
  return { ...votes, states: votes.nodes.map(({ state }) => state).join(), requests };
}

describe("the votes on a consortium's ledger", () => {
  it("counts all nodes from one commit that has their signatures", async () => {
    const { count, block, requests } = await votesIn({});
    expect(count).to.deep.equal({ total: 4, needed: 3, voting: 4, isHalted: false, missing: [] });
    expect([block, requests]).to.deep.equal([{ height: HEIGHT, ageSeconds: 2 }, 1]);
  });

  it("counts a slow node that has signed one of the last 20 blocks, and names one that has not", async () => {
    const signedAt = (last: number) => votesIn({ signers: (depth) => (depth === last ? "abcd" : "abc") });
    expect((await signedAt(19)).count.voting).to.equal(4);
    const { count, states } = await signedAt(20);
    expect(count).to.deep.include({ voting: 3, missing: ["d"] });
    expect(states).to.equal("voting,voting,voting,silent");
  });

  it("does not count a node that always votes for no block", async () => {
    expect((await votesIn({ abstains: "d" })).count).to.deep.include({ voting: 3, missing: ["d"] });
  });

  it("counts an unreachable node only while the newest blocks have its vote", async () => {
    expect((await votesIn({ unreachable: "bcd" })).count).to.include({ voting: 4, isHalted: false });
    const stopped = await votesIn({ unreachable: "d", signers: (depth) => (depth < 3 ? "abc" : "abcd") });
    expect(stopped.count).to.deep.include({ voting: 3, missing: ["d"] });
  });

  it("does not count the former votes of a node that has lost its disk", async () => {
    const { count, states } = await votesIn({ claims: { c: { isCatchingUp: true }, d: { votesFrom: HEIGHT + 3 } } });
    expect([states, count.missing]).to.deep.equal(["voting,voting,joining,following", ["c", "d"]]);
  });

  it("counts no vote on a halted chain, also if every node answers", async () => {
    const { count, states } = await votesIn({ isHalted: true, ageSeconds: 21 });
    expect(count).to.deep.include({ isHalted: true, voting: 0, missing: [] });
    expect(states).to.equal("waiting,waiting,waiting,waiting");
    const fresh = await votesIn({ isHalted: true, unreachable: "cd" });
    expect(fresh.count).to.deep.include({ isHalted: true, voting: 0, missing: ["c", "d"] });
    expect((await votesIn({ unreachable: "abcd" })).count).to.include({ isHalted: true, voting: 0 });
  });

  it("distinguishes a halt from a wrong clock", async () => {
    for (const ageSeconds of [86_400, -86_400]) {
      expect((await votesIn({ ageSeconds })).count).to.include({ isHalted: false, voting: 4 });
      expect((await votesIn({ ageSeconds, isHalted: true })).count.isHalted).to.equal(true);
    }
  });

  it("believes no single other node while the local one is down or behind", async () => {
    for (const own of [{ unreachable: "a" }, { claims: { a: { height: HEIGHT - 4, votesFrom: 0 } } }]) {
      for (const lie of ["abcd", ""]) {
        const { count } = await votesIn({ ...own, signers: (_, source) => (source === "b" ? lie : "bcd") });
        expect(count).to.deep.include({ voting: 3, missing: ["a"] });
      }
    }
    for (const liar of "bcd") {
      const claims = { [liar]: { time: 0 } };
      expect((await votesIn({ unreachable: "a", isHalted: true, ageSeconds: 60, claims })).count.isHalted).to.equal(
        true,
      );
    }
  });
});
