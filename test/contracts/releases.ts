/**
 * The contracts of earlier releases as deployed: creation bytecode of Swarmkeep 0.1.0 (release 1), 0.2.0, 0.3.0 and
 * 0.4.0, compiled with their settings. The compiled code of later sources differs, and existing meshes keep the old
 * contracts.
 */
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

import { type BytesLike, ContractFactory, type ContractMethodArgs } from "ethers";

import type { Connection } from "./mesh.js";

/**
 * Returns the same as `ethers.deployContract`, for one release. The handles of its contracts have the functions of the
 * current source, most of which exist in every release.
 */
export type Deployer = (connection: Connection) => Connection["ethers"]["deployContract"];

/** No contract links more than one library. */
const LINK = /__\$\w{34}\$__/g;

function deployerOf(release: number): Deployer {
  const file = new URL(`../../deploy/released/release-${release}.json.br`, import.meta.url);
  // Bytecode by contract name. Places of linked libraries have the compiler's mark.
  const { bytecode } = JSON.parse(brotliDecompressSync(readFileSync(file)).toString()) as {
    readonly commit: string;
    readonly bytecode: Readonly<Record<string, string>>;
  };
  return ({ ethers }) => {
    const deploy = async (
      name: string,
      args: ContractMethodArgs<unknown[]> = [],
      options: { libraries?: Record<string, string> } = {},
    ) => {
      const code = bytecode[name];
      if (code === undefined) throw new Error(`there is no ${name} of release ${release} here`);
      const [library = ""] = Object.values(options.libraries ?? {});
      const { interface: abi } = await ethers.getContractFactory(name, options as never);
      // Anchors of release 1 have no predecessor.
      const given = name === "TrustAnchor" && release === 1 ? args.slice(0, 3) : args;
      const inputs = abi.deploy.inputs.slice(0, given.length).map((input) => input.format("full"));
      const [signer] = await ethers.getSigners();
      const linked: BytesLike = code.replaceAll(LINK, library.slice(2).toLowerCase());
      const factory = new ContractFactory([`constructor(${inputs.join(", ")})`], linked, signer);
      const contract = await factory.deploy(...given);
      return ethers.getContractAt(name, await contract.getAddress());
    };
    return deploy as unknown as Connection["ethers"]["deployContract"];
  };
}

export const release1 = deployerOf(1);
export const release2 = deployerOf(2);
export const release3 = deployerOf(3);
export const release4 = deployerOf(4);
export const newest: Deployer = ({ ethers }) => ethers.deployContract;

/** Every release from which a mesh can move, the current source last. */
export const ALL_RELEASES: readonly (readonly [release: number, deployer: Deployer])[] = [
  [1, release1],
  [2, release2],
  [3, release3],
  [4, release4],
  [5, newest],
];
