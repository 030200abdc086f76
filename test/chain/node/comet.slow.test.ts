import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { type Application, serveAbci } from "../../../src/chain/bridge/abci.js";
import { FAILURE_LINE, settingsOf, signedFile, startComet } from "../../../src/chain/node/comet.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { consortium, skipWithout } from "../sites.js";
import { precommitFirstBlock, untilBlockIsLogged } from "./dated-vote.js";

describe("the process of CometBFT", function () {
  this.timeout(120_000);
  after(removeScratchFolders);

  it("is not ended by a line that quotes a proposer", () => {
    const start = "E[2026-01-01|00:00:00.000]";
    for (const words of ["CONSENSUS FAILURE!!!", "State sync failed"]) {
      expect(`${start} ${words}`).to.match(FAILURE_LINE);
      expect(`${start} prevote step err="wrong Block.Header.ChainID, got ${start} ${words}"`).not.to.match(
        FAILURE_LINE,
      );
    }
  });

  it("dials no reader, but accepts its connection", async () => {
    const { sites, chain } = await consortium();
    const roster = { ...chain.roster, readers: [sites[4].node] };
    const lines = settingsOf(sites[0].folder, { ...chain, roster }, "sockets").split("\n");
    const naming = (seat: 1 | 4) =>
      lines.filter((line) => line.includes(sites[seat].node.cometId)).map((line) => line.split(" ")[0]);
    expect(naming(1)).to.deep.equal(["p2p.persistent_peers", "p2p.unconditional_peer_ids"]);
    expect(naming(4)).to.deep.equal(["p2p.unconditional_peer_ids"]);
  });

  /** Returns the only voter of a new chain. `run` resolves with the reason for which its CometBFT has ended. */
  async function onlyVoter() {
    const { sites, chain } = await consortium();
    const { folder, node } = sites[0];
    const roster = { ...chain.roster, nodes: [node] };
    const alone = { genesis: { ...chain.genesis, founders: roster }, roster };
    await makeFolder(folder.file("data"));
    await writeFile(signedFile(folder), JSON.stringify({ height: "0", round: 0, step: 0 }));
    const appHash = new Uint8Array(32);
    async function run(processProposal: Application["processProposal"], stopAt?: RegExp): Promise<string> {
      const sockets = await scratchFolder();
      const application: Partial<Application> = {
        echo: ({ message }) => ({ message }),
        info: () => ({ lastBlockHeight: 0, lastBlockAppHash: appHash }),
        initChain: () => ({ appHash }),
        prepareProposal: () => ({ txs: [] }),
        processProposal,
        finalizeBlock: () => ({ txResults: [], validatorUpdates: [], appHash }),
        commit: () => ({ retainHeight: 0 }),
      };
      const close = await serveAbci(join(sockets, "abci"), application as Application, () => undefined);
      const stopping = new AbortController();
      const onLine = (line: string) => void (stopAt?.test(line) && stopping.abort(line));
      const reason = await startComet(folder, alone, sockets, undefined, stopping.signal, onLine)
        .then(({ ended }) => ended, String)
        .finally(close);
      return String(stopping.signal.reason ?? reason);
    }
    return { folder, run };
  }

  const unanswered = () => Promise.reject(new Error("geth has ended"));

  it("is ended when its consensus fails", async function () {
    skipWithout(this, "cometbft");
    // An answer without a status makes the consensus panic.
    const reason = await (await onlyVoter()).run(() => ({ status: "unknown" }));
    expect(reason).to.match(/has failed: .*CONSENSUS FAILURE/);
  });

  it("casts no vote if the bridge does not answer about a proposal", async function () {
    skipWithout(this, "cometbft");
    const { folder, run } = await onlyVoter();
    await run(unanswered);
    // Step 1 is its own proposal, and step 2 would be its prevote.
    expect(JSON.parse(await readFile(signedFile(folder), "utf8"))).to.include({ height: "1", step: 1 });
  });

  it("passes a block to the bridge only if its time is less than ten minutes ahead", async function () {
    skipWithout(this, "cometbft");
    /** Returns the times of the second blocks that reach the bridge, and the reason for CometBFT's end. */
    async function outcomeAt(time: number): Promise<[number[], string]> {
      const { folder, run } = await onlyVoter();
      await run(() => untilBlockIsLogged(folder).then(unanswered));
      await precommitFirstBlock(folder, time);
      const times: number[] = [];
      const reason = await run(({ height, time: proposed }) => {
        if (height === 1) return { status: "accept" };
        times.push(proposed);
        return unanswered();
      }, /too far in the future/);
      return [times, reason];
    }
    const now = Math.floor(Date.now() / 1000);
    // The margin above the limit exceeds this test's timeout.
    const [[near], [far, reason]] = await Promise.all([outcomeAt(now + 590), outcomeAt(now + 730)]);
    expect(near).to.deep.equal([now + 590]);
    expect(far).to.deep.equal([]);
    expect(reason).to.contain("too far in the future");
  });
});
