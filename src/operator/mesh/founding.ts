/**
 * Founds a mesh: contracts, genesis document, root signature, mesh file. Completed steps are skipped, so that the
 * command can be repeated after a crash.
 */
import { AbiCoder, keccak256 } from "ethers";

import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { expectAnchor } from "../../ledger/anchor-check.js";
import type { MeshAddresses } from "../../ledger/contracts.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import type { Call } from "../../ledger/sender.js";
import { during } from "../../base/runtime/activity.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { COMPANIONS, type MeshFile, companionsOf, fingerprintOf, writeMeshFile } from "../../base/runtime/mesh-file.js";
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
import { withSender } from "../../committee/client/ledger.js";
import type { DeployModule } from "../../committee/client/module-deployer.js";
import { deployCompanions } from "./companions.js";
import { gasPriceOf } from "../../committee/client/running-costs.js";
import { type OperatorFolder, parametersPath } from "./operator-folder.js";
import { distinctEndpoints, openCommandEndpoints } from "../../ledger/endpoints/group.js";
import { expectFitChain } from "../../ledger/chain-trial.js";
import { rootCoordinates } from "../../ca/core/roots/root-steps.js";

export interface FoundingOptions {
  /** Endpoints of the ledger; all are used for the deployment, and written to the mesh file. */
  readonly rpc: readonly string[];
  readonly chainId: bigint;
  readonly ownNode: boolean;
  readonly members: readonly GenesisMember[];
  readonly registrars: readonly GenesisRegistrar[];
  /** Confirmations to wait for after each deployment transaction; 5 by default. */
  readonly confirmations?: number;
  /** For development chains only: the root CA signs the returned addresses without a check of their code. */
  readonly deployModule?: DeployModule | undefined;
  /** For development chains only: the account has ample funds, so the deployment's gas is not estimated first. */
  readonly hasAmpleFunds?: boolean;
  /** Called before steps that take minutes. */
  readonly onWait?: (what: string) => void;
  /**
   * Wei for gas that `payFounders` later sends to each validator and registrar in the genesis. The founder's account
   * needs these funds from the start.
   */
  readonly fund?: bigint | undefined;
  /** Called after the checks and before anything is spent or signed; a rejection ends the founding. */
  readonly confirm?: (plan: GenesisPlan, gasPrice: bigint) => Promise<void>;
}

export interface Founded {
  readonly mesh: MeshFile;
  readonly addresses: MeshAddresses;
}

const ADDRESS_BOOK = "deployment.json";

/**
 * Deploys the contracts, submits the signed genesis, and writes the mesh file.
 * @throws SwarmkeepError and LedgerError; after correcting the cause, the call can be repeated
 */
export async function foundMesh(operator: OperatorFolder, options: FoundingOptions): Promise<Founded> {
  const parameters = await operator.parameters();
  expectMembers(options.members, parameters.committeeSize);
  // The endpoints have to meet the quorum that the validators will need.
  const list = distinctEndpoints(options);
  const endpoint = openCommandEndpoints(list.rpc.length === 2 && !list.ownNode ? { ...list, rpcQuorum: 2 } : list);
  try {
    const statePath = operator.folder.file(ADDRESS_BOOK);
    const begun = await readDeploymentState(statePath, endpoint);
    // Skip the checks once the mesh is founded, since the chain and the parameters can no longer change.
    const isFounded = (await readIfPresent(operator.folder.file("mesh.json"))) !== undefined;
    if (!isFounded) {
      await during("waiting for the chain", (report) => awaitFinalBlock(endpoint, parameters.finalityBlocks, report));
      await expectFitChain(endpoint, parameters.finalityBlocks);
    }
    const { members, registrars, fund } = options;
    const plan = { parameters, members, registrars };
    const payments = fund === undefined ? 0n : totalPayment(plan, fund);
    // An account that continues a deployment has already paid a part of it.
    if (options.hasAmpleFunds !== true)
      await expectFunds(endpoint, operator.address, begun === undefined ? members.length : undefined, payments);
    if (!isFounded) {
      await expectDeployable(endpoint, { parameters, path: parametersPath(operator), onWait: options.onWait });
      await options.confirm?.(plan, await gasPriceOf(endpoint));
    }
    const state = begun ?? (await writeDeploymentState(statePath, endpoint));
    const { x, y } = rootCoordinates(operator.root);
    const addresses = await deployContracts({
      rpc: endpoint,
      chainId: options.chainId,
      wallet: operator.wallet,
      root: { x, y },
      nonce: state.nonce,
      journalFolder: operator.folder.file("ignition"),
      deployModule: options.deployModule,
      ...(options.confirmations === undefined ? {} : { confirmations: options.confirmations }),
    });
    // Check that the anchor exists, because the deployment journal would not notice that the chain was reset.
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
 * Returns the call that submits the root-signed genesis; undefined if the anchor already has a genesis.
 * @param name base name of the genesis file, and of the signing request for an external root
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
