/**
 * Founds a mesh: contracts, genesis document, root signature, mesh file. Completed steps are skipped, so that the
 * command can be repeated after a crash.
 */
import { p256 } from "@noble/curves/nist.js";
import { AbiCoder, keccak256 } from "ethers";

import { TrustAnchor__factory } from "../../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { expectAnchor } from "../../../base/ledger/anchor-check.js";
import type { MeshAddresses } from "../../../base/ledger/contracts.js";
import type { Endpoint } from "../../../base/ledger/endpoint.js";
import { expectFitNodes } from "../../../base/ledger/node-check.js";
import type { Call } from "../../../base/ledger/sender.js";
import { during } from "../../../base/runtime/activity.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import {
  COMPANIONS,
  type MeshFile,
  companionsOf,
  fingerprintOf,
  writeMeshFile,
} from "../../../base/runtime/mesh-file.js";
import { awaitFinalBlock } from "./deployment-blocks.js";
import { expectDeployable, expectFunds } from "./deployment-checks.js";
import { readDeploymentState, writeDeploymentState } from "./deployment-state.js";
import { deployContracts } from "./deployment.js";
import {
  type GenesisDocument,
  type GenesisMember,
  type GenesisRegistrar,
  expectMembers,
  genesisDigest,
  genesisStruct,
} from "./genesis.js";
import { type GenesisPlan, totalPayment } from "./founders.js";
import { firstEndpoint, withSender } from "../ledger.js";
import type { DeployModule } from "../module-deployer.js";
import { deployCompanions } from "./companions.js";
import { gasPriceOf } from "./running-costs.js";
import { type OperatorFolder, parametersPath } from "./operator-folder.js";

export interface FoundingOptions {
  /** Endpoints of the ledger; the first one is used for the deployment, all are written to the mesh file. */
  readonly rpc: readonly string[];
  readonly chainId: bigint;
  readonly ownNode: boolean;
  readonly members: readonly GenesisMember[];
  readonly registrars: readonly GenesisRegistrar[];
  /** Blocks until a deployment counts; 5 by default. */
  readonly confirmations?: number;
  /** For development chains only: the root CA signs the returned addresses without a check of their code. */
  readonly deployModule?: DeployModule | undefined;
  /** Called before steps that take minutes. */
  readonly onWait?: (what: string) => void;
  /** Wei for gas that each founder is paid afterwards (`payFounders`): the account needs these funds from the start. */
  readonly fund?: bigint | undefined;
  /** Called after the checks and before anything is spent or signed; a rejection ends the founding. */
  readonly confirm?: (plan: GenesisPlan, gasPrice: bigint) => Promise<void>;
}

export interface Founded {
  readonly mesh: MeshFile;
  readonly addresses: MeshAddresses;
}

const ADDRESS_BOOK = "deployment.json";

/** @throws SwarmkeepError and LedgerError; after correcting the cause, the call can be repeated */
export async function foundMesh(operator: OperatorFolder, options: FoundingOptions): Promise<Founded> {
  const parameters = await operator.parameters();
  expectMembers(options.members, parameters.committeeSize);
  const endpoint = await firstEndpoint(options.rpc, options.chainId);
  try {
    const statePath = operator.folder.file(ADDRESS_BOOK);
    const begun = await readDeploymentState(statePath, endpoint);
    // After the genesis, the chain and the parameters cannot change.
    const isFounded = (await readIfPresent(operator.folder.file("mesh.json"))) !== undefined;
    if (!isFounded) {
      await during("waiting for the chain", (report) => awaitFinalBlock(endpoint, parameters.finalityBlocks, report));
      await expectFitNodes([endpoint], parameters.finalityBlocks);
    }
    const { members, registrars, fund } = options;
    const plan = { parameters, members, registrars };
    const payments = fund === undefined ? 0n : totalPayment(plan, fund);
    // An account that continues a deployment has already paid a part of it.
    await expectFunds(endpoint, operator.address, begun === undefined ? members.length : undefined, payments);
    if (!isFounded) {
      await expectDeployable(endpoint, { parameters, path: parametersPath(operator), onWait: options.onWait });
      await options.confirm?.(plan, await gasPriceOf(endpoint));
    }
    const state = begun ?? (await writeDeploymentState(statePath, endpoint));
    const { x, y } = rootCoordinates(operator);
    const addresses = await deployContracts({
      rpc: options.rpc[0] as string,
      chainId: options.chainId,
      wallet: operator.wallet,
      root: { x, y },
      nonce: state.nonce,
      journalFolder: operator.folder.file("ignition"),
      deployModule: options.deployModule,
      ...(options.confirmations === undefined ? {} : { confirmations: options.confirmations }),
    });
    // The journal of a deployment does not show that the chain was reset.
    await expectAnchor(endpoint, addresses.anchor, state.firstBlock);
    const meshId = keccak256(
      AbiCoder.defaultAbiCoder().encode(["bytes32", "bytes32", "bytes32"], [x, y, state.nonce].map(toHex0x)),
    );
    const { anchor: _, shards: __, generations: ___, recovery: ____, ...contracts } = addresses;
    const document = { meshId, contracts, ...plan };
    const genesis = await genesisCall(operator, endpoint, addresses, document);
    const companions = await withSender(endpoint, operator.wallet, async (sender) => {
      const [created] = await Promise.all([
        isFounded ? operator.meshFile().then(companionsOf) : deployCompanions(sender, addresses.anchor, COMPANIONS),
        genesis && sender.send(genesis),
      ]);
      return created;
    });

    const anonymousCredentials = isFounded ? (await operator.meshFile()).anonymousCredentials : undefined;
    const mesh: MeshFile = {
      meshId: fromHex0x(meshId),
      chainId: options.chainId,
      anchor: addresses.anchor,
      deployedBlock: state.firstBlock,
      rpc: options.rpc,
      ownNode: options.ownNode,
      rootCertificate: operator.root.certificate,
      rootFingerprint: fingerprintOf(operator.root.certificate),
      ...companions,
      ...(anonymousCredentials !== undefined && { anonymousCredentials }),
    };
    await writeMeshFile(operator.folder.file("mesh.json"), mesh);
    return { mesh, addresses };
  } finally {
    endpoint.close();
  }
}

/**
 * The call that submits a genesis with the root CA's signature; undefined if the anchor has one. @param name of its file, and
 * of the request for an external root
 */
export async function genesisCall(
  operator: OperatorFolder,
  endpoint: Endpoint,
  { anchor }: Pick<MeshAddresses, "anchor">,
  document: GenesisDocument,
  name = "genesis",
): Promise<Call | undefined> {
  if ((await TrustAnchor__factory.connect(anchor, endpoint.provider).start()) !== 0n) return undefined;
  const text = JSON.stringify(
    document,
    (_, value: unknown) => (typeof value === "bigint" ? value.toString() : value),
    2,
  );
  await writeAtomically(operator.folder.file(`${name}.json`), `${text}\n`, PUBLIC_FILE);
  const signature = await operator.root.sign(name, genesisDigest(document, endpoint.chainId, anchor));
  const data = TrustAnchor__factory.createInterface().encodeFunctionData("submitGenesis", [
    genesisStruct(document),
    toHex0x(signature.subarray(0, 32)),
    toHex0x(signature.subarray(32)),
  ]);
  return { to: anchor, data, action: "accept the genesis document" };
}

/** Returns the affine coordinates of the root CA's key, as arguments of the contracts. */
export function rootCoordinates({ root }: OperatorFolder): { x: Uint8Array; y: Uint8Array } {
  const point = p256.Point.fromBytes(root.key.bytes).toBytes(false);
  return { x: point.slice(1, 33), y: point.slice(33) };
}
