/** The rules for changes of a ledger's roster, without engines. */
import { createHash } from "node:crypto";

import { expect } from "chai";

import { type ChangeRequest, describeChange, requestedRoster } from "../../src/chain/change-request.js";
import type { PeerReport } from "../../src/chain/node/link.js";
import { ABILITIES, obstacleTo } from "../../src/chain/node/readiness.js";
import {
  type ChainNode,
  type Roster,
  type Step,
  CHANGE,
  checkStep,
  isApproved,
  readChainData,
  nodeFingerprint,
  rosterDigest,
  stepBetween,
} from "../../src/chain/roster.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { type Consortium, approved, consortium, site } from "./sites.js";

const ACCOUNT = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";
const coin = [{ account: ACCOUNT, wei: 5n * 10n ** 18n }];

describe("a change of a ledger's roster", () => {
  let world: Consortium, four: Roster, five: Roster;
  let a: ChainNode, b: ChainNode, c: ChainNode, d: ChainNode, e: ChainNode, f: ChainNode;
  const next = (from: Roster, request: ChangeRequest) => requestedRoster(from, request) as Roster;
  const step = (from: Roster, request: ChangeRequest) => stepBetween(from, next(from, request));
  const read = (from: Roster, given: Step) =>
    readChainData(CHANGE, JSON.stringify({ from, ...given, approvals: [] }), "it");

  before(async () => {
    world = await consortium();
    [a, b, c, d, e] = world.sites.map(({ node }) => node) as [ChainNode, ChainNode, ChainNode, ChainNode, ChainNode];
    f = (await site("f")).node;
    four = world.chain.roster;
    five = next(four, { add: [e] });
  });
  after(removeScratchFolders);

  it("keeps the digest of a plain roster, and covers every other field", () => {
    const rows = four.nodes.map((n) => [n.name, n.endpoint, n.voteKey, n.cometId, n.gethId, n.certificate]);
    const digest = createHash("sha256").update(JSON.stringify([four.chainId, 0, rows]));
    expect(rosterDigest(four)).to.equal(`0x${digest.digest("hex")}`);
    const requests: ChangeRequest[] = [
      { add: [e] },
      { readers: [e] },
      { readers: [f] },
      { coin },
      { coin: [{ account: ACCOUNT, wei: 10n ** 9n }] },
      { coin: coin.map((one) => ({ ...one, account: `0x${"11".repeat(20)}` })) },
      { forks: { bpo1: 9_000 } },
      { forks: { bpo1: 9_001 } },
      { forks: { bpo2: 9_000 } },
    ];
    expect(new Set(requests.map((request) => rosterDigest(next(four, request)))).size).to.equal(requests.length);
  });

  it("has only the short form if it is a replacement", () => {
    const request = { remove: ["b"], add: [e] };
    expect(step(four, request)).to.deep.equal({ seat: 1, node: e });
    expect(() => read(four, { next: next(four, request) })).to.throw("short form");
    expect(() => read(four, { next: { ...four, serial: 1 } })).to.throw("short form");
    expect(read(four, step(four, { ...request, coin }))).to.have.property("next");
  });

  it("has no encoding of a plain replacement that a node without readers and rules would refuse", () => {
    const change = { from: four, seat: 3, node: e, approvals: [] };
    for (const empty of [{ readers: [] }, { forks: {} }, { coin: [] }]) {
      expect(JSON.stringify(read({ ...four, ...empty }, { seat: 3, node: e }))).to.equal(JSON.stringify(change));
    }
  });

  it("does not depend on the order of a request", () => {
    expect(next(five, { readers: [f, e] })).to.deep.equal(next(five, { readers: [e, f] }));
  });

  it("keeps a quorum of both rosters, and the limits", () => {
    const refusals: [Roster, ChangeRequest, string][] = [
      [four, { remove: ["d"] }, "needs 4 to 32 nodes, not 3"],
      [four, { add: [e, f] }, "only 4 nodes would vote both before and after the change, and 5 must"],
      [four, { remove: ["c", "d"], add: [e, f] }, "only 2 nodes"],
      [four, { remove: ["x"] }, 'no node belongs to "x"'],
      [four, { readers: [{ ...e, voteKey: a.voteKey }] }, "the voteKey of another node"],
      [four, { add: [e], readers: [e] }, "the name of another node"],
      [four, { coin: [{ account: ACCOUNT, wei: 10n ** 24n + 10n ** 9n }] }, "cannot be created"],
      [four, { coin: [{ account: ACCOUNT, wei: 10n ** 9n + 1n }] }, "cannot be created"],
      [four, { coin: Array.from({ length: 33 }, () => coin).flat() }, "at most 32"],
      [four, { forks: { amsterdam: 9_000 } }, 'cannot run the fork "amsterdam"'],
      [four, { forks: { bpo1: 9_001, bpo2: 9_000 } }, "must not begin before"],
    ];
    for (const [from, request, message] of refusals) {
      expect(() => checkStep(from, step(from, request))).to.throw(message);
    }
    for (const wrong of [{ serial: 0 }, { serial: 2 }, { chainId: 1 }]) {
      expect(() => read(four, { next: { ...five, ...wrong } })).to.throw("must be number 1");
    }
    expect(() => read(four, { seat: 4, node: e })).to.throw("no seat 4");
    const tooMuch = [{ account: ACCOUNT.toLowerCase(), gwei: 1e15 + 1 }];
    expect(() => read(four, { next: { ...five, coin: tooMuch } }))
      .to.throw()
      .with.property("code", "bad-chain-data");
  });

  it("counts only approvals of this change by nodes that go on voting", () => {
    const holds = (from: Roster, request: ChangeRequest, seats: number[]) =>
      isApproved(approved(world, from, step(from, request), seats, 10), rosterDigest(from), 10);
    expect(holds(four, { add: [e] }, [1, 2, 3])).to.equal(true);
    expect(holds(four, { add: [e] }, [1, 2])).to.equal(false);
    expect(holds(five, { remove: ["a"] }, [1, 2, 3, 4])).to.equal(true);
    expect(holds(five, { remove: ["a"] }, [0, 1, 2, 3])).to.equal(false);
    expect(holds(five, { readers: [a] }, [0, 1, 2, 3])).to.equal(false);

    const from = next(four, { readers: [e] });
    const wanted = step(from, { coin });
    const change = approved(world, { ...from }, wanted, [0, 1, 2], 10);
    const other = { ...change, next: next(from, { coin: [...coin, ...coin] }) };
    const ofReader = approved(world, { ...from, nodes: [a, b, c, d, e] }, wanted, [4], 10).approvals;
    const withReader = { ...change, approvals: [...change.approvals.slice(1), ...ofReader] };
    expect([change, other, withReader].map((one) => isApproved(one, rosterDigest(from), 10))).to.deep.equal([
      true,
      false,
      false,
    ]);
  });

  it("is not begun again by an operator who approves late", () => {
    for (const request of [{ add: [e] }, { readers: [e] }, { coin }, { forks: { bpo1: 9_000 } }]) {
      expect(requestedRoster(next(four, request), request)).to.equal(undefined);
    }
    const paid = next(four, { coin });
    expect(next(paid, { coin, again: true })).to.deep.equal({ ...paid, serial: 2 });
    expect(next(paid, { add: [e] })).not.to.have.property("coin");
  });

  it("is described differently if any key of a new node is another", () => {
    const described = (node: ChainNode) => describeChange(four, next(four, { add: [node] })).join();
    for (const field of ["voteKey", "cometId", "gethId", "certificate"] as const) {
      expect(described({ ...e, [field]: f[field] }), field).not.to.equal(described(e));
    }
  });

  it("is described with names and amounts", () => {
    const request = { remove: ["d"], add: [e], readers: [f], coin, forks: { bpo1: 86_400 } };
    const shown = (node: ChainNode) => `"${node.name}" at ${node.endpoint}, fingerprint ${nodeFingerprint(node)}`;
    expect(describeChange(four, next(four, request))).to.deep.equal([
      `leaves       ${shown(d)}`,
      `votes        ${shown(e)}`,
      `only reads   ${shown(f)}`,
      `new coin     5 ETH for ${ACCOUNT}`,
      "fork         bpo1 begins at 1970-01-02T00:00:00Z",
    ]);
  });

  describe("waits", () => {
    const report = (node: ChainNode, fields: Partial<PeerReport> = {}) =>
      ({ node, height: 50, votesFrom: 51, isCatchingUp: false, abilities: ABILITIES, ...fields }) as PeerReport;
    const obstacle = (from: Roster, request: ChangeRequest, ...reports: PeerReport[]) =>
      obstacleTo(from, step(from, request), reports, a);

    it("until the next roster has a running quorum", () => {
      const running = [report(b), report(c)];
      expect(obstacle(four, { add: [e] }, ...running, report(d))).to.equal(undefined);
      expect(obstacle(four, { add: [e] }, ...running)).to.contain('4 votes, and the nodes of "d", "e" cannot');
      for (const fields of [{ isCatchingUp: true }, { votesFrom: 53 }, { height: 40, votesFrom: 40 }]) {
        expect(obstacle(four, { add: [e] }, ...running, report(d, fields))).to.contain("would halt");
      }
      expect(obstacle(next(four, { readers: [e] }), { add: [e] }, ...running, report(e))).to.equal(undefined);
    });

    it("until the block after it has a quorum without the node that leaves", () => {
      const running = [report(b), report(c), report(e)];
      expect(obstacle(five, { remove: ["e"] }, ...running)).to.contain('4 votes, and the nodes of "d" cannot');
      expect(obstacle(five, { remove: ["d"] }, ...running)).to.equal(undefined);
    });

    it("not for a node or a reader that reports a false height", () => {
      const from = next(four, { readers: [e] });
      const reports = [report(b), report(c), report(d, { height: 9e9 }), report(e, { height: 9e9 })];
      expect(obstacle(from, { coin }, ...reports)).to.equal(undefined);
    });

    it("not for nodes or readers that deny an ability which the roster needs already", () => {
      const from = next(five, { readers: [f], forks: { bpo1: 9_000 } });
      const reports = [b, c, d, e, f].map((node) => report(node, node === b ? {} : { abilities: undefined }));
      expect(obstacle(from, { remove: ["d"] }, ...reports)).to.equal(undefined);
      expect(obstacle(from, { forks: { bpo2: 9_000 } }, ...reports)).to.contain('the nodes of "c", "d", "e" run');
    });

    it("until all remaining nodes know its forks, and for no other ability", () => {
      const reports = [report(b), report(c, { abilities: undefined }), report(d, { abilities: ["next-roster"] })];
      expect(obstacle(four, { remove: ["b"], add: [e] }, ...reports)).to.equal(undefined);
      expect(obstacle(four, { coin }, ...reports)).to.equal(undefined);
      expect(obstacle(four, { forks: { bpo1: 9_000 } }, ...reports)).to.contain('the nodes of "c", "d" run');
      expect(obstacle(five, { remove: ["c"] }, ...reports, report(e))).to.equal(undefined);
    });
  });
});
