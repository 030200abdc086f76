import { expect } from "chai";
import { network } from "hardhat";

import MeshModule from "../../../deploy/modules/Mesh.js";
import { estimateDeployment } from "../../../src/operator/mesh/deployment-cost.js";
import { ROOT_SECRET, deployMesh, genesisDigest, genesisOf, rootPoint, rootSign, word } from "../../contracts/mesh.js";
import { endpointOf } from "../../ledger/support/chain.js";
import { failure } from "../../ledger/support/failure.js";
import { Proxy } from "../../ledger/support/proxy.js";
import { serve } from "../../ledger/support/serve.js";

describe("the cost of a deployment", () => {
  const atEnd: (() => unknown)[] = [];

  afterEach(async () => {
    for (const step of atEnd.splice(0).toReversed()) await step();
  });

  it("is estimated from the chain's own prices, and covers the actual cost", async () => {
    const on = await network.create();
    const served = await serve(on.provider);
    atEnd.push(() => served.close());
    const endpoint = endpointOf(served.url);
    atEnd.push(() => endpoint.close());
    const [account] = (await on.provider.request({ method: "eth_accounts" })) as [string];
    const estimate = await estimateDeployment(endpoint, account, 8);

    const gasUntil = async (): Promise<bigint> => {
      const last = await endpoint.provider.getBlockNumber();
      let gas = 0n;
      for (let number = 0; number <= last; number++) gas += (await endpoint.provider.getBlock(number))?.gasUsed ?? 0n;
      return gas;
    };
    const stand = await deployMesh(on, 77n);
    const before = await gasUntil();
    const [rootX, rootY] = rootPoint(ROOT_SECRET);
    const deployed = await on.ignition.deploy(MeshModule, {
      parameters: { Mesh: { rootX, rootY, nonce: word(77) } },
    });
    const mesh = { ...stand, ...deployed } as unknown as typeof stand;
    for (const name of ["KeyDirectory", "AttestationLog"]) {
      await on.ethers.deployContract(name, [await mesh.anchor.getAddress()]);
    }
    const genesis = await genesisOf(mesh);
    await mesh.anchor.submitGenesis(genesis, ...rootSign(ROOT_SECRET, await genesisDigest(mesh, genesis)));
    expect(Number(estimate) / Number((await gasUntil()) - before)).to.be.within(1, 1.05);
  });

  it("names the setting of a node that does not estimate transactions of this size", async () => {
    const on = await network.create();
    const served = await serve(on.provider);
    atEnd.push(() => served.close());
    const proxy = await new Proxy(served.url).start();
    atEnd.push(() => proxy.stop());
    const endpoint = endpointOf(proxy.url);
    atEnd.push(() => endpoint.close());
    proxy.refuse = ({ method }) =>
      method === "eth_estimateGas" ? "gas required exceeds allowance (50000000)" : undefined;
    const error = await failure(estimateDeployment(endpoint, `0x${"1".repeat(40)}`, 7));
    expect([error.code, error.details["missing"]]).to.deep.equal(["unfit-node", "gas"]);
    expect(error.advice).to.include("--rpc.gascap");
  });
});
