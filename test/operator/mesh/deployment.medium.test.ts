import { randomBytes } from "node:crypto";

import { expect } from "chai";
import { HDNodeWallet, hexlify } from "ethers";

import { knownCode } from "../../../src/ledger/moves/known-code.js";
import { NEWEST_RELEASE } from "../../../src/ledger/release.js";
import { CONTRACT_NAMES, contractsAt } from "../../../src/ledger/contracts.js";
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { LOCAL_CHAIN_ID, LOCAL_MNEMONIC, startLocalNode, type LocalNode } from "../../../src/ledger/local-node.js";
import { deployContracts } from "../../../src/operator/mesh/deployment.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

/** The generator of P-256, as a valid point. */
const ROOT = {
  x: Buffer.from("6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296", "hex"),
  y: Buffer.from("4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5", "hex"),
};

describe("deployment of the compiled contracts", () => {
  let node: LocalNode;
  const wallet = HDNodeWallet.fromPhrase(LOCAL_MNEMONIC);
  const nonce = new Uint8Array(randomBytes(32));
  const request = (journalFolder: string, rpc = node.url) =>
    ({ rpc, chainId: LOCAL_CHAIN_ID, wallet, root: ROOT, nonce, journalFolder, confirmations: 1 }) as const;

  before(async () => {
    node = await startLocalNode({});
  });
  after(async () => {
    process.kill(node.pid);
    await node.ended;
    await removeScratchFolders();
  });

  it("puts all of them on the ledger, and returns the same addresses when repeated", async () => {
    const folder = await scratchFolder();
    const addresses = await deployContracts(request(folder));
    const endpoint = new Endpoint({ url: node.url, chainId: LOCAL_CHAIN_ID });
    const { anchor, recovery, rewards } = contractsAt(addresses, endpoint.provider);
    expect(await anchor.nonce()).to.equal(hexlify(nonce));
    expect(await recovery.anchor()).to.equal(addresses.anchor);
    expect(await rewards.anchor()).to.equal(addresses.anchor);
    const sent = await endpoint.send("eth_getTransactionCount", [
      HDNodeWallet.fromPhrase(LOCAL_MNEMONIC).address,
      "latest",
    ]);
    const codeAt = async (place: string): Promise<string> =>
      String(await endpoint.send("eth_getCode", [place, "latest"]));
    for (const name of CONTRACT_NAMES)
      expect(await knownCode(name, addresses[name], codeAt), name).to.include({ release: NEWEST_RELEASE });
    expect(await knownCode("registry", addresses.anchor, codeAt)).to.equal(undefined);
    expect(await deployContracts(request(folder))).to.deep.equal(addresses);
    expect(
      await endpoint.send("eth_getTransactionCount", [HDNodeWallet.fromPhrase(LOCAL_MNEMONIC).address, "latest"]),
    ).to.equal(sent);
    endpoint.close();
  });

  it("reports the cause of a failure, and continues afterwards", async () => {
    const folder = await scratchFolder();
    const away = request(folder, "http://127.0.0.1:9");
    const failure = await deployContracts(away).catch((error: unknown) => error);
    expect(failure).to.be.instanceOf(SwarmkeepError).with.property("code", "deployment-failed");
    expect((await deployContracts(request(folder))).anchor).to.match(/^0x/);
  });
});
