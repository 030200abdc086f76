/** Updates of a KeyDirectory, signed by the swarm. */
import { type BytesLike, getBytes, hexlify, keccak256 } from "ethers";

import type { KeyDirectory } from "../../typechain-types/index.js";
import { type Connection, type Mesh, openMesh, word } from "./mesh.js";

export const CUSTOMER = word(0xc0ffee);
export const RECORDS = "0x81";

export interface Update {
  readonly customer: string;
  readonly version: bigint;
  readonly previousRoot: string;
  readonly root: string;
  readonly records: BytesLike;
}

/** A root of which no byte is zero. */
export const rootOf = (byte: number): string => hexlify(new Uint8Array(32).fill(byte));

/** The first update of a customer; `rest` replaces parts of it. */
export function updateOf(rest: Partial<Update> = {}): Update {
  return { customer: CUSTOMER, version: 1n, previousRoot: word(0), root: rootOf(1), records: RECORDS, ...rest };
}

export async function deployDirectory(mesh: Mesh): Promise<KeyDirectory> {
  return mesh.on.ethers.deployContract("KeyDirectory", [mesh.anchor]) as unknown as Promise<KeyDirectory>;
}

export async function withDirectory(on: Connection): Promise<{ mesh: Mesh; directory: KeyDirectory }> {
  const mesh = await openMesh(on);
  return { mesh, directory: await deployDirectory(mesh) };
}

/** @param signer the mesh whose group key signs */
export async function signUpdate(signer: Mesh, directory: KeyDirectory, update: Update) {
  const { customer, version, previousRoot, root, records } = update;
  return signer.swarmSign(directory, "KeyDirectoryRoot", {
    customer: getBytes(customer),
    version,
    previousRoot: getBytes(previousRoot),
    root: getBytes(root),
    recordsHash: getBytes(keccak256(records)),
  });
}

/** Sends an update from an account without a role. */
export async function post(mesh: Mesh, directory: KeyDirectory, update: Update, signed = update) {
  const { customer, version, previousRoot, root, records } = update;
  const signature = await signUpdate(mesh, directory, signed);
  return directory.connect(mesh.stranger).changeRecords(customer, version, previousRoot, root, records, signature);
}
