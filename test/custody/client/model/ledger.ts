/** A chain in this process with a KeyDirectory. The swarm's members are replaced by their check of an update and the group's secret. */
import { getBytes } from "ethers";
import { network } from "hardhat";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import type { DirectoryMesh } from "../../../../src/custody/client/key-folder.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { domainSeparator } from "../../../../src/base/statements/eip712.js";
import { ofRecords } from "../../../../src/custody/node/directory-signing.js";
import { withDirectory } from "../../../contracts/key-directory-fixture.js";
import { GROUP_SECRET } from "../../../contracts/mesh.js";
import { serve } from "../../../ledger/support/serve.js";
import { TEST_MESH } from "../../../base/runtime/test-mesh-file.js";

/** Runs can share one, since each has its own clients, and so its own directories. */
export interface Ledger {
  readonly mesh: DirectoryMesh;
  signBySwarm(update: Uint8Array): Promise<Uint8Array>;
  fund(account: string): Promise<void>;
  /** Makes all blocks final. */
  finalise(): Promise<void>;
  close(): Promise<void>;
}

export async function startLedger(): Promise<Ledger> {
  const deployed = await withDirectory(await network.create());
  const { networkHelpers, provider } = deployed.mesh.on;
  const { finalityBlocks } = await deployed.mesh.anchor.parameters();
  const finalise = (): Promise<void> => networkHelpers.mine(Number(finalityBlocks) + 1);
  await finalise();
  const served = await serve(provider);
  const mesh: DirectoryMesh = {
    ...TEST_MESH,
    meshId: getBytes(deployed.mesh.meshId),
    anchor: await deployed.mesh.anchor.getAddress(),
    deployedBlock: 1,
    rpc: [served.url],
    keyDirectory: await deployed.directory.getAddress(),
  };
  const separatorOf = (verifyingContract: Uint8Array): Uint8Array =>
    domainSeparator({ chainId: mesh.chainId, meshId: mesh.meshId, verifyingContract });
  const sign = (digest: Uint8Array): Uint8Array => blstBls.sign(GROUP_SECRET, digest);
  const isOfSwarm = (digest: Uint8Array, signature: Uint8Array): boolean => equalBytes(sign(digest), signature);
  return {
    mesh,
    signBySwarm: async (update) => sign(ofRecords(update, separatorOf, nativeSignatures, isOfSwarm)),
    fund: (account) => networkHelpers.setBalance(account, 10n ** 20n),
    finalise,
    close: () => served.close(),
  };
}
