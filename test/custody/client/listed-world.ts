/** A directory on a chain in this process, and a swarm that checks every update. */
import { join } from "node:path";

import { Wallet, getBytes } from "ethers";
import { network } from "hardhat";

import type { SwarmCheck } from "../../../src/custody/core/directory.js";
import { equalBytes } from "../../../src/base/crypto/bytes.js";
import { connected } from "../../../src/custody/client/access.js";
import type { KeyAccess } from "../../../src/custody/client/custody-keys.js";
import { DirectoryClient } from "../../../src/custody/client/directory-client.js";
import type { DirectoryMesh } from "../../../src/custody/client/key-folder.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { domainSeparator } from "../../../src/base/statements/eip712.js";
import { ofRecords } from "../../../src/custody/node/directory-signing.js";
import { withDirectory } from "../../contracts/key-directory-fixture.js";
import { GROUP_SECRET } from "../../contracts/mesh.js";
import { serve } from "../../ledger/support/serve.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";

export interface ListedWorld {
  /** Gives a client the mesh, as `keys init --mesh` does. @param copy names a folder that has read nothing of the ledger */
  withMesh<T extends KeyAccess>(
    client: T,
    copy?: string,
    maximumUpdates?: number,
  ): T & { readonly directory: DirectoryClient };
  /** Makes all updates final. */
  mine(): Promise<unknown>;
  /** True once the group key is to count as replaced: members then verify no earlier signature. */
  isRekeyed: boolean;
  close(): Promise<void>;
}

export async function listedWorld(): Promise<ListedWorld> {
  const deployed = await withDirectory(await network.create());
  const { ethers, networkHelpers, provider } = deployed.mesh.on;
  const served = await serve(provider);
  const mesh: DirectoryMesh = {
    ...TEST_MESH,
    meshId: getBytes(deployed.mesh.meshId),
    anchor: await deployed.mesh.anchor.getAddress(),
    deployedBlock: 1,
    rpc: [served.url],
    keyDirectory: await deployed.directory.getAddress(),
  };
  const { address, privateKey } = Wallet.createRandom();
  await (await ethers.getSigners())[0]?.sendTransaction({ to: address, value: 10n ** 18n });
  const separatorOf = (verifyingContract: Uint8Array): Uint8Array =>
    domainSeparator({ chainId: mesh.chainId, meshId: mesh.meshId, verifyingContract });
  const isOfSwarm: SwarmCheck = (digest, signature) =>
    !world.isRekeyed && equalBytes(blstBls.sign(GROUP_SECRET, digest), signature);
  const directories: DirectoryClient[] = [];
  const world: ListedWorld = {
    isRekeyed: false,
    withMesh(client, copy = "", maximumUpdates) {
      const directory = new DirectoryClient({
        mesh,
        identity: client.folder.identity,
        privateKey,
        folder: join(client.folder.directories, copy),
        patience: 0,
        ...(maximumUpdates !== undefined && { maximumUpdates }),
        signBySwarm: async (body) =>
          blstBls.sign(GROUP_SECRET, ofRecords(body, separatorOf, nativeSignatures, isOfSwarm)),
      });
      directories.push(directory);
      return connected({ ...client, directory });
    },
    mine: () => networkHelpers.mine(3),
    async close() {
      for (const one of directories) one.close();
      await served.close();
    },
  };
  return world;
}
