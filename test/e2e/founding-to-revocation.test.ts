/** The scenario of `npm test`: four validators found a mesh and certify two devices, of which one is revoked. */
import { network } from "hardhat";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { expectFoundingToRevocation } from "./founding-to-revocation.js";
import { stopEveryUp } from "./up-process.js";

describe("a mesh of four validators", () => {
  let chain: Awaited<ReturnType<typeof network.createServer>>;
  let rpc: string;

  // The network of `npx hardhat node`, which also runs where anvil does not: on musl and on glibc before 2.35.
  before(async () => {
    chain = await network.createServer("node", "127.0.0.1", 0);
    rpc = `http://127.0.0.1:${(await chain.listen()).port}`;
  });

  after(async () => {
    await stopEveryUp();
    await chain.close();
    await removeScratchFolders();
  });

  it("founds a mesh, certifies two devices, and refuses only the one that is revoked", async () => {
    await expectFoundingToRevocation(["--rpc", rpc]);
  });
});
