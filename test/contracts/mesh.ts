/**
 * A mesh for tests: its contracts, with a root key and a complete group key in the test, in office without a ceremony.
 * Signatures are created by @noble/curves, over digests of `src/base/statements`.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { AbiCoder, type Addressable, ZeroAddress, getBytes, hexlify, keccak256, toBeHex, zeroPadValue } from "ethers";
import { network } from "hardhat";

import { g1ForLedger, g2ForLedger } from "../../src/base/crypto/points.js";
import {
  domainSeparator,
  isForContract,
  statementDigest,
  type StatementName,
  type StatementValues,
} from "../../src/base/statements/eip712.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { rootPoint, rootSign } from "../../src/testing/keys.js";
import type { ITrustAnchor } from "../../typechain-types/interfaces/ITrustAnchor.js";
import { TrustAnchor__factory } from "../../typechain-types/index.js";
import { setNextTick } from "./ticks.js";
import { possessionOf } from "./possession.js";
import { addRecovery } from "./stand-in-recovery.js";
import { tlsKeyStruct, tlsPinOf } from "./tls-key.js";

export { rootPoint, rootSign };

export type Connection = Awaited<ReturnType<typeof network.create>>;
export type Signer = Awaited<ReturnType<Connection["ethers"]["getSigners"]>>[number];
export type Mesh = Awaited<ReturnType<typeof deployMesh>>;
export type Genesis = ITrustAnchor.GenesisStruct;

/** The network of every test file. */
export const connection = await network.create();

export const DAY = 86_400n;
/** Later than the time of any test. */
export const FAR = 5_000_000_000n;
export const SCOPES = ["grp:city", "geo:u33"];
export const GROUP_SECRET = secretOf(7n);
export const ROOT_SECRET = secretOf(11n);

export const PARAMETERS = {
  committeeSize: 4,
  admission: 0,
  slashBps: 2_000,
  minimumStake: 10n ** 18n,
  phaseSeconds: 60,
  unbondingSeconds: 86_400,
  tickSeconds: 30,
  headSeconds: 600,
  headLifetimeSeconds: 1_800,
  finalityBlocks: 2,
  certificatePeriodSeconds: 86_400,
  recoverySeconds: 604_800,
  epochSeconds: 86_400,
  probationSeconds: 3_600,
  probationHeads: 2,
  probesPerEpoch: 3,
  rewardBps: 100,
};

/** Returns the secret key `value` as 32 bytes, for either curve. */
export function secretOf(value: bigint): Uint8Array {
  return getBytes(toBeHex(value, 32));
}

export function word(value: bigint | number): string {
  return toBeHex(value, 32);
}

/** Returns the bytes of an account or contract for statements. */
export function addressBytes(address: unknown): Uint8Array {
  return getBytes(address as string);
}

function halves(bytes: Uint8Array): bigint[] {
  return Array.from({ length: bytes.length / 32 }, (_, i) => BigInt(hexlify(bytes.subarray(32 * i, 32 * i + 32))));
}

/** Converts the EIP-2537 encoding of a G1 point to the struct of the contracts. */
export function g1Struct(bytes: Uint8Array) {
  const [xHi = 0n, xLo = 0n, yHi = 0n, yLo = 0n] = halves(bytes);
  return { xHi, xLo, yHi, yLo };
}

/** Converts the EIP-2537 encoding of a G2 point to the struct of the contracts. */
export function g2Struct(bytes: Uint8Array) {
  const [x0Hi = 0n, x0Lo = 0n, x1Hi = 0n, x1Lo = 0n, y0Hi = 0n, y0Lo = 0n, y1Hi = 0n, y1Lo = 0n] = halves(bytes);
  return { x0Hi, x0Lo, x1Hi, x1Lo, y0Hi, y0Lo, y1Hi, y1Lo };
}

export const NO_SIGNATURE = g2Struct(new Uint8Array(256));

export function blsPublicKey(secret: Uint8Array) {
  return g1Struct(g1ForLedger(blstBls.publicKey(secret)));
}

export function blsSign(secret: Uint8Array, digest: Uint8Array) {
  return g2Struct(g2ForLedger(blstBls.sign(secret, digest)));
}

/** Contracts in whose domain statements are signed. */
const DOMAIN_CONTRACTS = ["anchor", "registry", "fleets", "revocations", "shards", "rotation", "ceremony"] as const;

/** A previous place of the mesh. */
interface Place extends Readonly<Record<(typeof DOMAIN_CONTRACTS)[number], Addressable>> {
  firstOf(contract: Addressable): Promise<string>;
}

export interface Deployment {
  /** The place from which the mesh moves. */
  readonly from?: Place;
  /** Default: the contracts of this source. */
  readonly deploy?: Connection["ethers"]["deployContract"];
  /** Whether the key ceremony is the real one, without the functions of the stub. Readers follow no other successor. */
  readonly isGenuine?: boolean;
}

/** Deploys all contracts of a mesh, before its genesis. The key ceremony is a stub. */
export async function deployMesh(on: Connection, nonce: bigint = 1n, { from, deploy, isGenuine }: Deployment = {}) {
  const { ethers } = on;
  if (from !== undefined) {
    await addRecovery(on, await (await ethers.getContractAt("TrustAnchor", await from.anchor.getAddress())).ceremony());
  }
  const deployContract = deploy ?? ethers.deployContract;
  const [x, y] = rootPoint(ROOT_SECRET);
  const anchor = await deployContract("TrustAnchor", [x, y, word(nonce), from?.anchor ?? ZeroAddress]);
  const groupKeys = await deployContract("GroupKeys", [anchor]);
  const registry = await deployContract("ValidatorRegistry", [anchor, groupKeys]);
  const fleets = await deployContract("FleetRegistry", [anchor, groupKeys]);
  const revocations = await deployContract("RevocationList", [anchor, groupKeys, fleets]);
  const shards = await ethers.getContractAt("ShardMap", await fleets.shards());
  const rotation = await deployContract("Rotation", [anchor, groupKeys, registry]);
  const realCeremony = async () => {
    const ed25519 = await deployContract("Ed25519");
    const judge = await deployContract("CeremonyJudge", [], { libraries: { Ed25519: ed25519.target } });
    const libraries = { CeremonyJudge: judge.target };
    const { target } = await deployContract("KeyCeremony", [anchor, groupKeys, registry, rotation], { libraries });
    return ethers.getContractAt("CeremonyStandIn", target);
  };
  const ceremony = await (isGenuine
    ? realCeremony()
    : deployContract("CeremonyStandIn", [anchor, groupKeys, registry, rotation]));
  if (from !== undefined) await addRecovery(on, await ceremony.getAddress());
  const signers = await ethers.getSigners();
  const meshId = await anchor.meshId();
  const { chainId } = await ethers.provider.getNetwork();

  const parts = { anchor, registry, fleets, revocations, shards, rotation, ceremony };
  /** Returns the first contract of the mesh for this part, in whose domain statements are signed. */
  async function firstOf(contract: Addressable): Promise<string> {
    const address = await contract.getAddress();
    const part = DOMAIN_CONTRACTS.find((name) => parts[name].target === address);
    return from === undefined || part === undefined ? address : from.firstOf(from[part]);
  }

  /** Returns the digest of a statement for `contract`. */
  async function digest(contract: Addressable, name: StatementName, values: StatementValues): Promise<Uint8Array> {
    const verifyingContract = getBytes(isForContract(name) ? await contract.getAddress() : await firstOf(contract));
    return statementDigest(domainSeparator({ chainId, verifyingContract, meshId: getBytes(meshId) }), name, values);
  }

  return {
    on,
    chainId,
    meshId,
    anchor,
    registry,
    ceremony,
    groupKeys,
    fleets,
    revocations,
    rotation,
    shards,
    /** Members are the first eight accounts. */
    members: signers.slice(0, 8),
    registrar: signers[8] as Signer,
    /** An account without a role in the mesh. */
    stranger: signers[9] as Signer,
    firstOf,
    digest,
    /** Signs a statement with the group key of {@link openMesh}. */
    swarmSign: async (contract: Addressable, name: StatementName, values: StatementValues) =>
      blsSign(GROUP_SECRET, await digest(contract, name, values)),
  };
}

/** A valid genesis; `parameters` and `rest` replace parts of it. */
export async function genesisOf(
  mesh: Mesh,
  parameters: Partial<typeof PARAMETERS> = {},
  rest: Partial<Genesis> = {},
): Promise<Genesis> {
  return {
    meshId: mesh.meshId,
    contracts: {
      registry: await mesh.registry.getAddress(),
      ceremony: await mesh.ceremony.getAddress(),
      groupKeys: await mesh.groupKeys.getAddress(),
      fleets: await mesh.fleets.getAddress(),
      revocations: await mesh.revocations.getAddress(),
      rotation: await mesh.rotation.getAddress(),
    },
    parameters: { ...PARAMETERS, ...parameters },
    members: mesh.members.map((member, i) => ({ account: member.address, operator: word(i + 1) })),
    registrars: [{ account: mesh.registrar.address, scopes: SCOPES, indexes: 2_000_000n, candidates: 2n, expiry: FAR }],
    ...rest,
  };
}

/**
 * Returns the digest that the root CA signs, computed from docs/protocol: each part is the hash of its ABI encoding.
 */
export async function genesisDigest(mesh: Mesh, genesis: Genesis): Promise<Uint8Array> {
  const parts = TrustAnchor__factory.createInterface().getFunction("submitGenesis").inputs[0]?.components ?? [];
  const hashOf = (name: keyof Genesis) => {
    const part = parts.find((part) => part.name === name);
    if (part === undefined) throw new Error(`the genesis has no ${String(name)}`);
    return getBytes(keccak256(AbiCoder.defaultAbiCoder().encode([part], [genesis[name]])));
  };
  return mesh.digest(mesh.anchor, "Genesis", {
    meshId: getBytes(genesis.meshId as string),
    contractsHash: hashOf("contracts"),
    parametersHash: hashOf("parameters"),
    membersHash: hashOf("members"),
    registrarsHash: hashOf("registrars"),
  });
}

/** Signs a genesis with the root key and submits it. */
export async function submit(mesh: Mesh, genesis: Genesis) {
  return mesh.anchor.submitGenesis(genesis, ...rootSign(ROOT_SECRET, await genesisDigest(mesh, genesis)));
}

/** A committee of the first four members with `secret` as its key. */
export function officeOf(mesh: Mesh, epoch = 1n, generation = 1n, secret = GROUP_SECRET) {
  return {
    generation,
    epoch,
    ceremony: epoch,
    blsKey: blsPublicKey(secret),
    edKey: word(BigInt(hexlify(secret))),
    verificationRoot: word(99),
    committee: mesh.members.slice(0, 4).map((member) => member.address),
  };
}

/** A mesh with a genesis and a committee in office. */
export async function openMesh(
  on: Connection,
  nonce?: bigint,
  deployment?: Deployment,
  parameters?: Partial<typeof PARAMETERS>,
): Promise<Mesh> {
  const mesh = await deployMesh(on, nonce, deployment);
  await submit(mesh, await genesisOf(mesh, parameters));
  await mesh.ceremony.install(officeOf(mesh));
  return mesh;
}

/** Posts a head with this number, signed by the swarm, once its tick has begun. */
export async function postHead(mesh: Mesh, number: bigint) {
  await setNextTick(mesh.on, mesh.anchor, number);
  const head = { number, root: word(number), words: 1n, issued: 1n, expires: 2n, blockNumber: 1n };
  const signature = await mesh.swarmSign(mesh.revocations, "DrlHead", { ...head, root: getBytes(head.root) });
  return mesh.revocations.postHead(head, signature);
}

/** Posts the last head that is required of the committee in office. */
export async function passProbation(mesh: Mesh) {
  return postHead(mesh, (await mesh.groupKeys.probation()).head);
}

/** Fixture: a mesh in office on this file's connection. */
export async function opened(): Promise<Mesh> {
  return openMesh(connection);
}

/** Returns the TLS key `secret` with the proof that `account` has it. */
export async function tlsKeyOf(mesh: Mesh, account: string, secret: bigint) {
  const tlsSecret = secretOf(secret);
  const digest = await mesh.digest(mesh.registry, "TlsPossession", {
    account: getBytes(account),
    tlsPin: getBytes(tlsPinOf(tlsSecret)),
  });
  return tlsKeyStruct(tlsSecret, digest);
}

/** A valid registration of `account` with the identity key `secret` and a TLS key. */
export async function registrationOf(mesh: Mesh, account: string, secret: Uint8Array, tlsSecret: bigint) {
  const key = g1ForLedger(blstBls.publicKey(secret));
  const digest = await mesh.digest(mesh.registry, "ProofOfPossession", {
    account: getBytes(account),
    keyHash: getBytes(keccak256(key)),
  });
  return {
    blsKey: g1Struct(key),
    possession: g2Struct(g2ForLedger(possessionOf(secret, digest))),
    tlsKey: await tlsKeyOf(mesh, account, tlsSecret),
    endpoint: "validator.example:8443",
    scope: "geo:u33dc",
  };
}

/** Returns a G1 point that is on the curve and outside the subgroup. */
export function g1OutsideSubgroup() {
  const { Fp } = bls12_381.fields;
  for (let x = 1n; ; x++) {
    const square = Fp.add(Fp.pow(x, 3n), 4n);
    if (!Fp.eql(Fp.pow(square, (Fp.ORDER - 1n) / 2n), Fp.ONE)) continue;
    const point = new bls12_381.G1.Point(x, Fp.sqrt(square), 1n);
    if (!point.isTorsionFree()) {
      return g1Struct(getBytes(zeroPadValue(toBeHex(x), 64) + zeroPadValue(toBeHex(Fp.sqrt(square)), 64).slice(2)));
    }
  }
}

/** Returns the gas of a transaction from its receipt. */
export async function gasOf(sent: Promise<{ wait(): Promise<{ gasUsed: bigint } | null> }>): Promise<bigint> {
  const receipt = await (await sent).wait();
  if (receipt === null) throw new Error("the transaction has no receipt");
  return receipt.gasUsed;
}
