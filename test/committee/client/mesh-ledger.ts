/** The ledger of a test mesh, opened as operators' commands do. */
import { HDNodeWallet, Mnemonic, getBytes } from "ethers";

import { type MeshLedger, openMeshLedger } from "../../../src/committee/client/ledger.js";
import type { MeshFile } from "../../../src/base/runtime/mesh-file.js";
import type { Mesh } from "../../contracts/mesh.js";
import { makeRoot } from "../../ca/core/fixtures.js";

/** Mnemonic of the accounts in Hardhat's networks. */
const MNEMONIC = Mnemonic.fromPhrase("test test test test test test test test test test test junk");

/** Returns an account of Hardhat's networks. */
export function walletOf(index: number): HDNodeWallet {
  return HDNodeWallet.fromMnemonic(MNEMONIC, `m/44'/60'/0'/0/${index}`);
}

/** The account of the registrar in `test/contracts/mesh.ts`. */
export const REGISTRAR = walletOf(8);

/** @param rpc addresses of endpoints that serve the chain of `mesh` */
export async function openLedger(mesh: Mesh, rpc: readonly string[], ownNode = false): Promise<MeshLedger> {
  const { chainId, meshId } = mesh;
  const anchor = await mesh.anchor.getAddress();
  const file = {
    rpc,
    ownNode,
    chainId,
    meshId: getBytes(meshId),
    anchor,
    deployedBlock: 0,
    rootCertificate: await makeRoot(),
  };
  return openMeshLedger(file as unknown as MeshFile);
}
