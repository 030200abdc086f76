/** Contracts that imitate the successor of a mesh. */
import { type Addressable, concat, dataLength, toBeHex } from "ethers";

import { ANCHOR_SLOTS, OFFICE_SLOTS } from "../../src/ledger/storage-layout.js";
import { type Mesh, genesisOf, word } from "./mesh.js";
import { deploySuccessor } from "./move-fixture.js";
import type { Deployer } from "./releases.js";

/** Writes a word as another constructor could have done. */
export async function store({ on }: Mesh, contract: Addressable, slot: bigint, value: bigint): Promise<void> {
  await on.networkHelpers.setStorageAt(await contract.getAddress(), slot, value);
  await on.networkHelpers.mine();
}

/** Makes group keys claim that the mesh has just moved to them. */
export async function claimMove(mesh: Mesh, groupKeys: Addressable): Promise<void> {
  const block = BigInt(await mesh.on.ethers.provider.getBlockNumber());
  await store(mesh, groupKeys, OFFICE_SLOTS.move, block | (block << 64n));
}

/** Deploys an empty contract. `fill` makes it answer like all contracts of a successor with a committee in office. */
export async function impostorOf(from: Mesh) {
  const anchor = await from.on.ethers.deployContract("Impostor");
  const answer = (getter: string, data: string) => anchor.answer(from.on.ethers.id(getter).slice(0, 10), data);
  const fill = async (): Promise<void> => {
    const own = BigInt(anchor.target as string);
    for (const slot of ANCHOR_SLOTS.contracts) await anchor.store(slot, own);
    const answers = {
      predecessor: BigInt(from.anchor.target as string),
      groupKeys: own,
      start: 1,
      epoch: 2,
      release: 4,
    };
    for (const [name, value] of Object.entries(answers)) await answer(`${name}()`, word(value));
    await answer("parameters()", await from.stranger.call(await from.anchor.parameters.populateTransaction()));
  };
  return { anchor, answer, fill };
}

/** Deploys genuine code with the storage of `genuine`, its signature included, but for addresses that nobody signed. */
export async function lookAlikeOf(from: Mesh, genuine: Mesh, deployer: Deployer): Promise<Mesh> {
  const copy = await deploySuccessor(from, { deploy: deployer(from.on) });
  const own = Object.values((await genesisOf(copy)).contracts) as string[];
  for (let slot = 0n; slot <= ANCHOR_SLOTS.window; slot++) {
    const value =
      own[Number(slot - ANCHOR_SLOTS.contracts[0])] ?? (await from.on.ethers.provider.getStorage(genuine.anchor, slot));
    await store(from, copy.anchor, slot, BigInt(value));
  }
  return copy;
}

/** Deploys the revocation list with its genuine code, from a constructor that also writes to its storage. */
export const withForgedList: Deployer = ({ ethers }) =>
  (async (name: string, args: unknown[] = [], options?: object) => {
    if (name !== "RevocationList") return ethers.deployContract(name, args, options);
    const sender = await ethers.provider.getSigner();
    const code = await sender.call(
      await (await ethers.getContractFactory(name as string)).getDeployTransaction(...args),
    );
    // SSTORE(9, 1), then CODECOPY and RETURN of what follows these 15 bytes.
    const data = concat(["0x600160095561", toBeHex(dataLength(code), 2), "0x80600f5f395ff3", code]);
    const words = args.map((one) => word(BigInt((one as { target: string }).target)));
    const receipt = await (await sender.sendTransaction({ data: concat([data, ...words]) })).wait();
    return ethers.getContractAt(name, receipt?.contractAddress as string);
  }) as ReturnType<Deployer>;
