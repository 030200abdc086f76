/** One deployment of a mesh's contracts, with the code of the sources or of a published release. */
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

import { AbiCoder, Contract, ZeroAddress, getAddress } from "ethers";

import { INTERFACES, type MeshContracts, allAddresses, contractsAt } from "../../../src/ledger/contracts.js";
import {
  type AnonymousCredentials,
  AnonymousCredentials__factory,
  type AttestationLog,
  type KeyDirectory,
} from "../../../typechain-types/index.js";
import { word } from "../mesh.js";
import type { Chain } from "./chain.js";

export const NEWEST = 5;
export type Release = 4 | typeof NEWEST;

/** Contracts that stay in use when the mesh moves. */
export interface Companions {
  readonly attestations: AttestationLog;
  readonly directory: KeyDirectory;
  readonly credentials: AnonymousCredentials;
}

export const ABIS = { ...INTERFACES, credentials: AnonymousCredentials__factory.createInterface() };
export type Part = keyof typeof ABIS;

export interface Place extends MeshContracts, Companions {
  readonly name: string;
  readonly release: Release;
  readonly deployer: string;
  readonly from: Place | undefined;
}

export const isCompanion = (part: Part): boolean => ["attestations", "directory", "credentials"].includes(part);
export const addressOf = (contract: { readonly target: unknown }): string => contract.target as string;
export const firstOf = (place: Place): Place => (place.from === undefined ? place : firstOf(place.from));

const read = (path: string): Buffer => readFileSync(new URL(`../../../deploy/${path}`, import.meta.url));

const RELEASE_4 = JSON.parse(brotliDecompressSync(read("released/release-4.json.br")).toString()) as {
  readonly bytecode: Readonly<Record<string, string>>;
};

function codeOf(release: Release, name: string): string {
  if (release === 4) return RELEASE_4.bytecode[name] as string;
  return (JSON.parse(read(`compiled/${name}.json`).toString()) as { bytecode: string }).bytecode;
}

export interface Plan extends Pick<Place, "name" | "release" | "deployer" | "from"> {
  /** Coordinates of the mesh's first root key. */
  readonly root: readonly string[];
}

/** Deploys the contracts, without a genesis. A mesh's first place also gets the companions. */
export async function deployPlace(chain: Chain, { root, ...plan }: Plan): Promise<Place> {
  const deploy = async (name: string, words: readonly string[], library = "") => {
    const code = codeOf(plan.release, name).replaceAll(/__\$\w{34}\$__/g, library.slice(2));
    const encoded = AbiCoder.defaultAbiCoder().encode([`uint256[${words.length}]`], [words]);
    return getAddress(await chain.deploy(plan.deployer, code + encoded.slice(2)));
  };
  const anchor = await deploy("TrustAnchor", [...root, word(1), plan.from ? addressOf(plan.from.anchor) : ZeroAddress]);
  const groupKeys = await deploy("GroupKeys", [anchor]);
  const registry = await deploy("ValidatorRegistry", [anchor, groupKeys]);
  const fleets = await deploy("FleetRegistry", [anchor, groupKeys]);
  const revocations = await deploy("RevocationList", [anchor, groupKeys, fleets]);
  const rotation = await deploy("Rotation", [anchor, groupKeys, registry]);
  const judge = await deploy("CeremonyJudge", [], await deploy("Ed25519", []));
  const ceremony = await deploy("KeyCeremony", [anchor, groupKeys, registry, rotation], judge);
  const addresses = allAddresses({ anchor, groupKeys, registry, fleets, revocations, rotation, ceremony });

  const companion = async <P extends keyof Companions>(part: P, name: string, ...rest: string[]) =>
    plan.from?.[part] ??
    (new Contract(await deploy(name, [anchor, ...rest]), ABIS[part], chain.runner) as unknown as Companions[P]);
  return {
    ...plan,
    ...contractsAt(addresses, chain.runner),
    attestations: await companion("attestations", "AttestationLog"),
    directory: await companion("directory", "KeyDirectory"),
    credentials: await companion("credentials", "AnonymousCredentials", word(3_600)),
  };
}
