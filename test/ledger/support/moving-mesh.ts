/** A mesh in this process whose swarm has named a successor, behind a JSON-RPC endpoint, for commands and validators. */
import { HDNodeWallet, getBytes } from "ethers";
import { network } from "hardhat";

import { LOCAL_MNEMONIC } from "../../../src/ledger/local-node.js";
import type { MeshFile } from "../../../src/base/runtime/mesh-file.js";
import { type Mesh, deployMesh, openMesh } from "../../contracts/mesh.js";
import { begin, nameSuccessor, use } from "../../contracts/move-fixture.js";
import type { Deployer } from "../../contracts/releases.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { serve } from "./serve.js";

export interface MovingMesh {
  /** The mesh of `use` in move-fixture.ts. */
  readonly from: Mesh;
  /** Deployed by the account of member 0, with a genesis; nothing is copied yet. */
  readonly next: Mesh;
  readonly file: MeshFile;
  /** Returns the chain to the state after the naming. */
  reset(): Promise<void>;
  close(): Promise<void>;
}

/** @param next by default the contracts of this source */
export async function movingMesh(
  former: Deployer,
  next?: Deployer,
  parameters?: Parameters<typeof begin>[1],
): Promise<MovingMesh> {
  const connection = await network.create();
  const from = await use(await openMesh(connection, 1n, { deploy: former(connection) }));
  const successor = await deployMesh(connection, 1n, {
    from,
    isGenuine: true,
    ...(next && { deploy: next(connection) }),
  });
  await begin(successor, parameters);
  await nameSuccessor(from, successor);
  const snapshot = await connection.networkHelpers.takeSnapshot();
  const served = await serve(connection.provider);
  const file = {
    ...TEST_MESH,
    meshId: getBytes(from.meshId),
    chainId: from.chainId,
    anchor: await from.anchor.getAddress(),
    deployedBlock: 0,
    rpc: [served.url],
    ownNode: true,
  };
  return { from, next: successor, file, reset: () => snapshot.restore(), close: () => served.close() };
}

/** Returns the key of account number `i` of the chain; members have the first eight. */
export function walletOf(i: number): HDNodeWallet {
  return HDNodeWallet.fromPhrase(LOCAL_MNEMONIC, undefined, `m/44'/60'/0'/0/${i}`);
}
