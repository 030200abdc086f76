import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { type Application, serveAbci } from "../../../src/chain/bridge/abci.js";
import { FAILURE_LINE, signedFile, startComet } from "../../../src/chain/node/comet.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { consortium, skipWithout } from "../sites.js";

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

  /** Runs the only voter of a chain until it ends. Returns the reason, and its record of what it has signed. */
  async function runAlone(processProposal: Application["processProposal"]): Promise<[string, unknown]> {
    const { sites, chain } = await consortium();
    const { folder, node } = sites[0];
    const roster = { ...chain.roster, nodes: [node] };
    const alone = { genesis: { ...chain.genesis, founders: roster }, roster };
    await makeFolder(folder.file("data"));
    await writeFile(signedFile(folder), JSON.stringify({ height: "0", round: 0, step: 0 }));
    const sockets = await scratchFolder();
    const appHash = new Uint8Array(32);
    const application: Partial<Application> = {
      echo: ({ message }) => ({ message }),
      info: () => ({ lastBlockHeight: 0, lastBlockAppHash: appHash }),
      initChain: () => ({ appHash }),
      prepareProposal: () => ({ txs: [] }),
      processProposal,
    };
    const close = await serveAbci(join(sockets, "abci"), application as Application, () => undefined);
    const reason = await startComet(folder, alone, sockets, undefined, new AbortController().signal)
      .then(({ ended }) => ended, String)
      .finally(close);
    return [String(reason), JSON.parse(await readFile(signedFile(folder), "utf8"))];
  }

  it("is ended when its consensus fails", async function () {
    skipWithout(this, "cometbft");
    // An answer without a status makes the consensus panic.
    const [reason] = await runAlone(() => ({ status: "unknown" }));
    expect(reason).to.match(/has failed: .*CONSENSUS FAILURE/);
  });

  it("casts no vote if the bridge does not answer about a proposal", async function () {
    skipWithout(this, "cometbft");
    const [, signed] = await runAlone(() => Promise.reject(new Error("geth has ended")));
    // Step 1 is its own proposal, and step 2 would be its prevote.
    expect(signed).to.include({ height: "1", step: 1 });
  });
});
