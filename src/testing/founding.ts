/**
 * Founds a test mesh with the released contracts, their Ignition module and a signed genesis. Only the key ceremony is
 * skipped: the fixture impersonates the ceremony's final call, and installs a group key that this process holds in
 * full.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { ed25519 } from "@noble/curves/ed25519.js";
import { p256 } from "@noble/curves/nist.js";
import { randomBytes } from "@noble/hashes/utils.js";
import { type Signer, ZeroHash, getAddress, id } from "ethers";

import { nobleBls } from "../base/crypto/bls.js";
import { toHex0x } from "../base/encoding/hex.js";
import { type MeshAddresses, type MeshContracts, contractsAt } from "../ledger/contracts.js";
import { publicKeyStruct } from "../ledger/points.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { genesisDigest, genesisStruct } from "../operator/mesh/genesis.js";
import { runMeshModule } from "../operator/mesh/mesh-module.js";
import { PUBLIC_PARAMETERS } from "../committee/client/parameters.js";
import { rootPoint, rootSign } from "./keys.js";
import type { TestChain } from "./chain.js";

/** Generation of the group keys, which a test mesh never replaces. */
export const GENERATION = 1;
/** Without epochs the committee stays in office, however far a test moves the time. */
const PARAMETERS = { ...PUBLIC_PARAMETERS, epochSeconds: 0 };

/** A test mesh, with functions that act as its committee and its registrar. All mutable state is on the chain. */
export interface FoundedMesh {
  readonly chain: TestChain;
  readonly addresses: MeshAddresses;
  readonly contracts: MeshContracts;
  /** Signs with the group's BLS key. */
  sign(message: Uint8Array): Uint8Array;
  /** Runs `work` with the registrar's signer. Calls run one at a time, in order. */
  asRegistrar<T>(work: (registrar: Signer) => Promise<T>): Promise<T>;
}

/** @throws SwarmkeepError `deployment-failed` */
export async function foundTestMesh(chain: TestChain): Promise<FoundedMesh> {
  const [rootSecret, groupSecret] = [p256.utils.randomSecretKey(), bls12_381.utils.randomSecretKey()];
  // A separate account leaves the nonces and balances of the test's accounts unchanged.
  const account = randomAddress();
  const committee = Array.from({ length: PARAMETERS.committeeSize }, randomAddress);
  const addresses = await chain.impersonate(account, () => deployModule(chain, account, rootSecret));
  const contracts = contractsAt(addresses, chain.ethers);

  const members = committee.map((member) => ({ account: member, operator: id(member) }));
  const meshId = await contracts.anchor.meshId();
  const genesis = { meshId, contracts: addresses, parameters: PARAMETERS, members, registrars: [] };
  const signature = rootSign(rootSecret, genesisDigest(genesis, chain.chainId, addresses.anchor));
  await chain.impersonate(account, (founder) =>
    contracts.anchor.connect(founder).submitGenesis(genesisStruct(genesis), ...signature),
  );

  const keys = { blsKey: publicKeyStruct(nobleBls.publicKey(groupSecret)), edKey: ed25519.keygen().publicKey };
  const office = { generation: GENERATION, epoch: 1, ceremony: 0, ...keys, verificationRoot: ZeroHash, committee };
  await chain.impersonate(addresses.ceremony, (ceremony) => contracts.groupKeys.connect(ceremony).setOffice(office));

  const queue = new WorkQueue();
  return {
    chain,
    addresses,
    contracts,
    sign: (message) => nobleBls.sign(groupSecret, message),
    asRegistrar: (work) => queue.run(() => chain.impersonate(account, work)),
  };
}

/** Runs Ignition's engine without a journal. */
async function deployModule(chain: TestChain, account: string, rootSecret: Uint8Array): Promise<MeshAddresses> {
  const [rootX, rootY] = rootPoint(rootSecret);
  try {
    return await runMeshModule({
      provider: chain,
      accounts: [account],
      deploymentParameters: { Mesh: { rootX, rootY, nonce: toHex0x(randomBytes(32)) } },
      config: { requiredConfirmations: 1, blockPollingInterval: 10 },
    });
  } catch (cause) {
    // A lack of gas is reported as a revert without a reason, so the cause does not show it.
    const isAmsterdam = await chain.isAmsterdam().catch(() => false);
    throw new SwarmkeepError(`the test mesh could not be deployed: ${String(cause).slice(0, 400)}`, {
      kind: "network",
      code: "deployment-failed",
      advice: isAmsterdam
        ? "Code costs more gas since the hardfork amsterdam: set `blockGasLimit: 200_000_000` and `transactionGasCap: false` for this network."
        : "Use a network with Hardhat's default gas limits; one with a `url` must not list `accounts`.",
      cause,
    });
  }
}

function randomAddress(): string {
  return getAddress(toHex0x(randomBytes(20)));
}
