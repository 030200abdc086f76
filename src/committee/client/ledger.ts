/** Access to a mesh on the ledger from its mesh file, for occasional reads and transactions. */
import { Wallet, toBeHex } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import type { Account } from "../../ledger/account.js";
import { expectAnchor } from "../../ledger/anchor-check.js";
import {
  type AcceptingName,
  type ContractName,
  type MeshAddresses,
  type MeshContracts,
  contractsAt,
} from "../../ledger/contracts.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import { newestState, storedAddresses } from "../../ledger/moves/stored-state.js";
import { checkSuccessor } from "../../ledger/moves/successor-check.js";
import { type Places, placesOf } from "../../ledger/places.js";
import { RELEASES, type Release, releaseOf } from "../../ledger/release.js";
import { TransactionSender } from "../../ledger/sender.js";
import { PaymentJournal } from "../../ledger/payment-journal.js";
import { SharedSender } from "../../ledger/shared-sender.js";
import type { Allowance } from "../../ledger/spending/allowance.js";
import { hexNumber } from "../../ledger/source.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { expectNotPruned } from "../../ledger/node-history.js";
import { openCommandEndpoints } from "../../ledger/endpoints/group.js";

export interface MeshLedger {
  readonly mesh: MeshFile;
  readonly endpoint: Endpoint;
  /** Current contracts of the mesh. */
  readonly addresses: MeshAddresses;
  readonly contracts: MeshContracts;
  /** Every set of contracts that the mesh has used, and the successor if one has been named. */
  readonly places: Places;
  /** Returns the release of the current contracts. */
  release(): Promise<Release>;
  /**
   * Returns the EIP-712 domain separator of a contract at its original address, which stays the same after a move. It
   * is used for statements that devices, members and registrars verify.
   */
  separator(contract: ContractName): Uint8Array;
  /** Returns the EIP-712 domain separator of the current contract, for statements that only this contract accepts. */
  placeSeparator(contract: AcceptingName): Uint8Array;
  close(): void;
}

/**
 * Opens the endpoints of the mesh file, of which a quorum has to agree on each result.
 * @throws LedgerError `wrong-chain`, `no-mesh`, `endpoints-disagree` and connection errors; SwarmkeepError
 * `wrong-mesh`
 */
export async function openMeshLedger(mesh: MeshFile): Promise<MeshLedger> {
  const endpoint = openCommandEndpoints(mesh);
  try {
    await expectAnchor(endpoint, mesh.anchor, mesh.deployedBlock);
    const places = await placesOf(mesh.anchor, endpoint.provider, mesh);
    const { addresses } = places.current;
    const contracts = contractsAt(addresses, endpoint.provider);
    const found = await contracts.anchor.meshId();
    const expected = toBeHex(BigInt(toHex0x(mesh.meshId)), 32);
    if (found !== expected) {
      throw new SwarmkeepError(`the trust anchor at ${mesh.anchor} belongs to mesh ${found}, not to ${expected}`, {
        kind: "usage",
        code: "wrong-mesh",
        advice: "Use the mesh file of this ledger.",
        details: { anchor: mesh.anchor, found, expected },
      });
    }
    const { chainId, meshId } = mesh;
    const separatorOf = (address: string): Uint8Array =>
      domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(address) });
    let release: Promise<Release> | undefined;
    return {
      mesh,
      endpoint,
      addresses,
      contracts,
      places,
      release: () => (release ??= releaseOf(addresses.anchor, endpoint.provider)),
      separator: (contract) => separatorOf(places.first.addresses[contract]),
      placeSeparator: (contract) => separatorOf(acceptingAddress({ mesh, addresses }, contract)),
      close: () => endpoint.close(),
    };
  } catch (error) {
    endpoint.close();
    throw error;
  }
}

/** Returns the address of the current contract that accepts a statement. @throws SwarmkeepError `no-attestation-log` */
export function acceptingAddress(
  { mesh, addresses }: Pick<MeshLedger, "mesh" | "addresses">,
  name: AcceptingName,
): string {
  return name === "attestations" ? attestationLogOf(mesh) : addresses[name];
}

/**
 * Returns the address of the mesh's attestation log contract.
 * @throws SwarmkeepError `no-attestation-log`
 */
export function attestationLogOf({ attestationLog }: MeshFile): string {
  if (attestationLog !== undefined) return attestationLog;
  throw new SwarmkeepError("the mesh file names no log of attestation records", {
    kind: "usage",
    code: "no-attestation-log",
    advice: "Get a newer mesh file. The founder adds a log with `swarmkeep mesh attestation-log`.",
  });
}

/** Opens a mesh for the duration of `work`. @throws the errors of `openMeshLedger` */
export async function withLedger<T>(mesh: MeshFile, work: (ledger: MeshLedger) => Promise<T>): Promise<T> {
  const ledger = await openMeshLedger(mesh);
  try {
    return await work(ledger);
  } finally {
    ledger.close();
  }
}

/**
 * Returns the same mesh with its previous contracts, where a validator's stake and rewards stay until it withdraws
 * them. @throws SwarmkeepError `never-moved`
 */
export function formerLedger(ledger: MeshLedger): MeshLedger {
  const former = ledger.places.all.at(-2);
  if (former === undefined) {
    throw new SwarmkeepError("the mesh has never moved, so it has no former contracts", {
      kind: "usage",
      code: "never-moved",
      advice: "Omit --former.",
    });
  }
  return ledgerAt(ledger, former.addresses);
}

function ledgerAt(ledger: MeshLedger, addresses: MeshAddresses): MeshLedger {
  const { provider } = ledger.endpoint;
  const release = () => releaseOf(addresses.anchor, provider);
  return { ...ledger, addresses, contracts: contractsAt(addresses, provider), release };
}

/**
 * Returns the same mesh with the contracts of a move that was given up, where validators may have a stake.
 * @throws SwarmkeepError `not-abandoned`; LedgerError `no-mesh`
 */
export async function abandonedLedger(ledger: MeshLedger, anchor: string): Promise<MeshLedger> {
  const { mesh, places } = ledger;
  const { provider } = ledger.endpoint;
  const addresses = await storedAddresses(newestState(provider), anchor);
  if (places.next?.anchor === anchor && !RELEASES[await ledger.release()].namesAgain) {
    throw new SwarmkeepError(
      `the mesh can move only to ${anchor}, where an account cannot register again after an exit`,
      {
        kind: "usage",
        code: "not-abandoned",
        advice:
          "Have the founder complete the move with `swarmkeep mesh migrate`; --former then returns the earlier stake.",
        details: { anchor },
      },
    );
  }
  const isInUse = places.contractAt(anchor) !== undefined || (places.next?.anchor === anchor && places.next.isUnderWay);
  const at = { provider, chainId: mesh.chainId, meshId: toHex0x(mesh.meshId) };
  for (const former of isInUse ? [] : places.all) {
    const { kind } = await checkSuccessor(at, former.addresses.anchor, addresses);
    // Exiting and withdrawing send no funds to these contracts, so it is enough that their bytecode is recognised.
    if (kind === "genuine" || kind === "unproven") return ledgerAt(ledger, addresses);
  }
  throw new SwarmkeepError(`${anchor} is not the trust anchor of a move that this mesh has abandoned`, {
    kind: "usage",
    code: "not-abandoned",
    advice: "Give `nextAnchor` of that move's proposal.",
    details: { anchor },
  });
}

/**
 * Refuses ledger writes during a move, because new records might not be copied to the successor.
 * @throws SwarmkeepError `mesh-moving`
 */
export function assertNotMoving({ places }: Pick<MeshLedger, "places">): void {
  if (places.next?.isUnderWay !== true) return;
  const { anchor } = places.next;
  throw new SwarmkeepError(`the mesh is moving to other contracts, with the trust anchor ${anchor}`, {
    kind: "network",
    code: "mesh-moving",
    advice:
      "Try again after the move; `swarmkeep mesh status` shows its state. If it stalls, the founder completes or abandons it with `swarmkeep mesh migrate`.",
    details: { anchor },
  });
}

/** An account with the folders that belong to it. */
export interface SharedAccount {
  readonly wallet: Account;
  /** The folder of the lock that serialises the transactions of several processes. */
  readonly turns?: string;
  /** The folder of the payments that no command has reported yet. */
  readonly payments?: string;
}

/**
 * Runs `work` with a transaction sender, and closes the sender afterwards. A string `account` is a private key. A
 * payment counts as reported once `work` has succeeded.
 */
export async function withSender<T>(
  endpoint: Endpoint,
  account: string | Account | SharedAccount,
  work: (sender: TransactionSender) => Promise<T>,
  allowance?: Allowance,
): Promise<T> {
  const given = typeof account === "string" ? new Wallet(account) : account;
  const { wallet, turns, payments }: SharedAccount = "wallet" in given ? given : { wallet: given };
  const journal = payments === undefined ? undefined : new PaymentJournal(payments);
  const options = { endpoint, wallet, pollMs: 250, allowance, journal };
  const sender = turns === undefined ? new TransactionSender(options) : new SharedSender({ ...options, turns });
  let isReported = false;
  try {
    const result = await work(sender);
    isReported = true;
    return result;
  } finally {
    sender.close();
    await journal?.close(isReported);
  }
}

/** Validator states, indexed by their enum value in the registry contract. */
export const VALIDATOR_STATES = ["none", "admitted", "active", "exiting", "exited"] as const;

/** Returns the time of the newest block, or of the given one, in seconds since 1970. */
export async function blockTime(endpoint: Endpoint, block: number | "latest" = "latest"): Promise<number> {
  const tag = block === "latest" ? block : hexNumber(block);
  const { timestamp } = v.fieldsOf(await endpoint.send("eth_getBlockByNumber", [tag, false]));
  if (typeof timestamp === "string") return Number(timestamp);
  if (block !== "latest") await expectNotPruned(endpoint, block, "it returns no such block");
  throw new LedgerError("bad-answer", `${endpoint.label} returned no block ${block}`);
}

/** Returns how often the root key was replaced. */
export async function rootNumber(ledger: MeshLedger): Promise<number> {
  return RELEASES[await ledger.release()].changesRoot
    ? Number((await ledger.contracts.anchor.currentRoot()).number)
    : 0;
}
