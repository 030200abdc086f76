/**
 * The contracts, headers and state proofs on an EVM with independent code, by the current rules and those of the next
 * fork.
 */
import { expect } from "chai";
import { hexlify } from "ethers";

import { expectFitNodes } from "../../src/ledger/node-check.js";
import { MeshReader } from "../../src/ledger/mesh-reader.js";
import { provenAddresses, provenPlaces } from "../../src/ledger/proven-places.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { estimateDeployment } from "../../src/operator/mesh/deployment-cost.js";
import { deployMesh } from "../contracts/ceremony-fixture.js";
import { endpointOf } from "./support/chain.js";
import { ETHEREUMJS, startEthereumJs, type IndependentChain } from "./support/ethereumjs.js";

/** An EVM in JavaScript processes requests in sequence, and takes seconds for those of a ceremony. */
const TIMEOUT = 120_000;

describe("with the EVM of EthereumJS", () => {
  if (ETHEREUMJS === undefined) {
    it.skip("set SWARMKEEP_ETHEREUMJS to a folder with @ethereumjs/vm 10.1.3 to run these");
    return;
  }

  for (const hardfork of ["osaka", "amsterdam"]) {
    describe(hardfork, () => {
      let chain: IndependentChain;

      before(async () => {
        chain = await startEthereumJs(hardfork);
      });
      after(() => chain.stop());

      it("a mesh has its requirements: precompiles, headers and proofs", async () => {
        const endpoint = endpointOf(chain.url, { timeoutMs: TIMEOUT });
        await expectFitNodes([endpoint], 0);
        endpoint.close();
      });

      it("contracts are deployed, members generate group keys, and the state is proven", async () => {
        const endpoint = endpointOf(chain.url, { timeoutMs: TIMEOUT });
        const address = String((await chain.connection.ethers.getSigners())[0]?.address);
        const estimate = await estimateDeployment(endpoint, address, 4);
        const mesh = await deployMesh(4, 4, 0, { chain: chain.connection });
        let spent = 0n;
        const head = await endpoint.provider.getBlockNumber();
        for (let i = 1; i <= head; i++) spent += (await endpoint.provider.getBlock(i))?.gasUsed ?? 0n;
        expect(Number(spent) / Number(estimate), `${spent} gas of ${estimate}`).to.be.within(0.8, 1.2);
        await mesh.runToAcknowledge();
        const derived = await mesh.acknowledgeAll();
        await mesh.ceremony.activate(mesh.id, 1, derived.outcome, mesh.sign(derived, [1, 2, 3]));

        const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
        const block = await source.finalised();
        const addresses = await provenAddresses(source, String(mesh.anchor.target), block);
        const name = { meshId: hexlify(mesh.meshId), chainId: endpoint.chainId };
        const places = await provenPlaces([{ addresses, move: undefined }], name, source, block);
        const { generation, edKey } = await new MeshReader(source, places).groupKeys(block);
        expect([generation, edKey]).to.deep.equal([1n, await mesh.groupKeys.edKey()]);
        source.close();
      });
    });
  }
});
