/** The way of the ledger's votes from a validator's folder to its status, its metrics and the commands. */
import { expect } from "chai";

import { createClient } from "../../src/base/net/client.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { silentLogger as log } from "../../src/base/runtime/log.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { chainOf } from "../../src/chain/node/supervisor.js";
import { nodeFindings } from "../../src/commands/doctor/ledger-checks.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { REPORT_PATH, SIGNS, decodeStatusReport } from "../../src/committee/core/condition.js";
import type { NodeCount } from "../../src/committee/core/margin.js";
import { idleSecondsOf, watchNodes } from "../../src/daemon/node-watch.js";
import { reportState } from "../../src/daemon/state-metrics.js";
import { type MeshStatus, expectSigning } from "../../src/operator/mesh/mesh-status.js";
import { type Reply, ledgerNodesOf } from "../../src/operator/mesh/signing-check.js";
import type { Term } from "../../src/operator/mesh/signing-check.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { consortium } from "../chain/sites.js";
import { assembledValidator } from "./assembled-validator.js";

const WEST_OFF: NodeCount = { total: 4, needed: 3, voting: 3, isHalted: false, missing: ["west"] };
const HALTED: NodeCount = { ...WEST_OFF, voting: 0, isHalted: true };

describe("a validator beside a ledger node", () => {
  after(removeScratchFolders);

  it("reads the votes of its own mesh's chain, and of no other", async () => {
    const { sites, path, chain } = await consortium();
    await chainOf(sites[0].folder, path);
    const firstCount = async (chainId: number): Promise<unknown> => {
      const stop = new AbortController();
      const onCount = (count: NodeCount | undefined): void => stop.abort({ count });
      const { data } = sites[0];
      const options = { data, chainId: BigInt(chainId), clock: systemClock, log, signal: stop.signal };
      await watchNodes({ ...options, onCount, onFlood() {}, idleSeconds: () => 0 });
      return stop.signal.reason.count;
    };
    expect(await firstCount(chain.roster.chainId)).to.deep.equal({ ...HALTED, missing: ["a", "b", "c", "d"] });
    expect(await firstCount(chain.roster.chainId + 1)).to.equal(undefined);
  });

  /** The mesh has begun at the time 1,003, so the preset's heads are due at 1,603 and 2,203. */
  function idleSeconds({
    changed = {},
    turn = undefined as object | undefined,
    ahead = 15,
    block = 1_700,
    now = 1_710,
  }) {
    const parameters = { ...CHAIN_PARAMETERS.consortium, tickSeconds: 5n, ...changed };
    const latestHead = { head: { number: 11n, issued: 1_058n } };
    const projection = { genesis: { parameters }, latestHead, rotation: { latest: turn } };
    return idleSecondsOf({ projection, finalised: { timestamp: block }, isCatchingUp: false } as never, now, ahead);
  }

  it("lets the chain idle until a head is due, and again after a later block", () => {
    const at = (block: number, now: number): number => idleSeconds({ block, now });
    expect([at(1_590, 1_600), at(1_596, 1_605), at(1_603, 1_606), at(1_604, 1_606)]).to.deep.equal([3, 0, 0, 597]);
  });

  it("does not let it idle with short times, in a draw, or with a skewed clock", () => {
    expect(idleSeconds({ changed: { phaseSeconds: 120n }, turn: { beacon: {} }, ahead: 20 })).to.equal(493);
    for (const changed of [
      { finalityBlocks: 1n },
      { tickSeconds: 11n },
      { phaseSeconds: 119n },
      { recoverySeconds: 119n },
      { headLifetimeSeconds: 719n },
    ]) {
      expect(idleSeconds({ changed }), Object.keys(changed)[0]).to.equal(0);
    }
    expect([{ turn: {} }, { ahead: 21 }, { ahead: -21 }].map(idleSeconds)).to.deep.equal([0, 0, 0]);
  });

  it("sends the votes only to clients that know them, and shows the smaller margin in its metrics", async () => {
    const { status, listening, identity, close } = await assembledValidator();
    const endpoint = { host: "127.0.0.1", port: listening.server.port };
    const client = createClient({ endpoint, trust: { kind: "pin", pin: identity.pin } });
    const nodesAt = async (path: string) =>
      decodeStatusReport((await client.request({ method: "GET", path })).body).nodes;
    try {
      const metrics = createMetrics(false);
      reportState(metrics, { status, head: () => undefined, health: () => ({}) });
      expect(await metrics.text()).not.to.match(/^swarmkeep_(margin|ledger_node)/m);
      Object.assign(status, { nodes: WEST_OFF, spareMembers: () => 1 });
      expect([await nodesAt(REPORT_PATH), await nodesAt("/v1/status?condition=1")]).to.deep.equal([
        WEST_OFF,
        undefined,
      ]);
      expect((await metrics.text()).split("\n")).to.include.members([
        "swarmkeep_margin_count 0",
        'swarmkeep_ledger_nodes_count{kind="voting"} 3',
        'swarmkeep_ledger_node_missing_info{node="west"} 1',
      ]);
      status.nodes = { ...WEST_OFF, voting: 4, missing: [] };
      expect(await metrics.text())
        .to.match(/^swarmkeep_margin_count 1$/m)
        .and.not.to.include('"west"');
    } finally {
      client.close();
      await close();
    }
  });

  it("is believed by mesh status only with a seat, and together with another member", () => {
    const reply = { seat: 1, condition: SIGNS, nodes: WEST_OFF } as Reply;
    const reportedBy = (accounts: string) =>
      ledgerNodesOf(new Map([...accounts].map((one) => [one, reply])), { committee: [..."abcd"] } as unknown as Term);
    expect([reportedBy("ab"), reportedBy("axyz")]).to.deep.equal([WEST_OFF, undefined]);
  });

  it("makes doctor warn of a missing node, and mesh status --check fail after a halt", () => {
    expect(nodeFindings({ ledgerNodes: WEST_OFF, mayFail: 0 })[0]).to.include({
      level: "warning",
      message:
        '3 of 4 ledger nodes vote, and 3 are needed; missing: "west"; 0 more of the validators and nodes may fail',
    });
    expect(nodeFindings({ ledgerNodes: HALTED, mayFail: -3 })[0]?.level).to.equal("problem");
    const check = (ledgerNodes: NodeCount) => () =>
      expectSigning({ signing: { canSign: true }, members: [] as unknown, ledgerNodes } as MeshStatus);
    expect(check(WEST_OFF)).not.to.throw();
    expect(check(HALTED)).to.throw('the ledger has halted, and needs the votes of 3 of its 4 nodes; missing: "west"');
  });
});
