/** Access to a mesh on the ledger from its mesh file, for occasional reads and transactions. */
import { Wallet, toBeHex } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import type { Account } from "../../base/ledger/account.js";
import { expectAnchor } from "../../base/ledger/anchor-check.js";
import {
  type AcceptingName,
  type ContractName,
  type MeshAddresses,
  type MeshContracts,
  contractsAt,
} from "../../base/ledger/contracts.js";
import { Endpoint } from "../../base/ledger/endpoint.js";
import { LedgerError, isPassing } from "../../base/ledger/errors.js";
import { falseNaming } from "../../base/ledger/false-naming.js";
import { newestState, storedAddresses } from "../../base/ledger/moves/stored-state.js";
import { checkSuccessor } from "../../base/ledger/moves/successor-check.js";
import { type Places, placesOf } from "../../base/ledger/places.js";
import { RELEASES, type Release, releaseOf } from "../../base/ledger/release.js";
import { TransactionSender } from "../../base/ledger/sender.js";
import { SharedSender } from "../../base/ledger/shared-sender.js";
import type { Allowance } from "../../base/ledger/spending/allowance.js";
import { hexNumber } from "../../base/ledger/source.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { expectNotPruned } from "../../base/ledger/node-history.js";

export interface MeshLedger {
  readonly mesh: MeshFile;
  readonly endpoint: Endpoint;
  /** Current contracts of the mesh. */
  readonly addresses: MeshAddresses;
  readonly contracts: MeshContracts;
  /** All contracts that it has had, and a named successor. */
  readonly places: Places;
  /** Returns the release of the current contracts. */
  release(): Promise<Release>;
  /**
   * Returns the EIP-712 domain separator of the mesh's first contract, for statements that devices, members and
   * registrars verify.
   */
  separator(contract: ContractName): Uint8Array;
  /** Returns the EIP-712 domain separator of the current contract, for statements that only this contract accepts. */
  placeSeparator(contract: AcceptingName): Uint8Array;
  close(): void;
}

/**
 * Opens the first endpoint that responds. If none is a local node, all responding endpoints must return the same
 * contracts; later reads trust the first one.
 * @throws LedgerError `wrong-chain`, `no-mesh`, `endpoints-disagree` and those of the connection; SwarmkeepError
 * `wrong-mesh`
 */
export async function openMeshLedger(mesh: MeshFile): Promise<MeshLedger> {
  const endpoint = await firstEndpoint(mesh.rpc, mesh.chainId);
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
    if (!mesh.ownNode) await expectAgreement(mesh, endpoint, places);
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

/** @throws SwarmkeepError `no-attestation-log` */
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
export function formerPlace(ledger: MeshLedger): MeshLedger {
  const former = ledger.places.all.at(-2);
  if (former === undefined) {
    throw new SwarmkeepError("the mesh still has its first contracts", {
      kind: "usage",
      code: "never-moved",
      advice: "Omit --former.",
    });
  }
  const { addresses } = former;
  return { ...ledger, addresses, contracts: contractsAt(addresses, ledger.endpoint.provider) };
}

/**
 * Returns the same mesh with the contracts of a move that was given up, where validators may have a stake.
 * @throws SwarmkeepError `not-abandoned`; LedgerError `no-mesh`
 */
export async function abandonedPlace(ledger: MeshLedger, anchor: string): Promise<MeshLedger> {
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
    // An exit and a withdrawal pay nothing, so known code is enough.
    if (kind === "genuine" || kind === "unproven")
      return { ...ledger, addresses, contracts: contractsAt(addresses, provider) };
  }
  throw new SwarmkeepError(`${anchor} is not the trust anchor of a move that this mesh has given up`, {
    kind: "usage",
    code: "not-abandoned",
    advice: "Give `nextAnchor` of that move's proposal.",
    details: { anchor },
  });
}

/**
 * Refuses to deploy a companion while an anchor before release 4 names a false successor, which its constructor would
 * follow. @throws SwarmkeepError `false-successor`
 */
export async function expectNoFalseSuccessor(ledger: MeshLedger): Promise<void> {
  const { anchor, obstacle } = ledger.places.next ?? {};
  if (obstacle === undefined || obstacle.kind === "ended" || RELEASES[await ledger.release()].guardsMoves) return;
  throw new SwarmkeepError(`a new contract could follow the named successor ${anchor}, but ${obstacle.reason}`, {
    kind: "refused",
    code: "false-successor",
    advice: "Withdraw the naming with `swarmkeep mesh migrate --abandon` first.",
    details: { anchor },
  });
}

/** Returns the lines that tell an operator who replaces the group keys about a naming that outlasts them. */
export async function namingNotes({ places, endpoint }: MeshLedger): Promise<string[]> {
  const found = await falseNaming(places, endpoint.provider);
  return found === undefined ? [] : [`Warning: ${found.message}.`, found.advice];
}

/** Refuses to write records that a running move may no longer copy. @throws SwarmkeepError `mesh-moving` */
export function expectSettled({ places }: Pick<MeshLedger, "places">): void {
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

/**
 * @param action completes "contracts cannot"
 * @param meanwhile a sentence with what these contracts offer instead
 * @throws SwarmkeepError `contracts-too-old`
 */
export async function expectRemedies(ledger: MeshLedger, action: string, meanwhile: string): Promise<void> {
  const release = await ledger.release();
  if (RELEASES[release].hasRemedies) return;
  throw new SwarmkeepError(`the mesh has contracts of release ${release}, which cannot ${action}`, {
    kind: "refused",
    code: "contracts-too-old",
    advice: `Its founder moves it to the current contracts with \`swarmkeep mesh migrate\`. ${meanwhile}`,
    details: { release },
  });
}

/** Compares all endpoints that respond. */
async function expectAgreement(mesh: MeshFile, first: Endpoint, places: Places): Promise<void> {
  await Promise.all(
    mesh.rpc.map(async (url) => {
      const other = new Endpoint({ url, chainId: mesh.chainId });
      try {
        const found = await placesOf(mesh.anchor, other.provider, mesh);
        if (JSON.stringify(found.all) === JSON.stringify(places.all)) return;
        const message = `the endpoints ${first.label} and ${other.label} return different contracts for the anchor ${mesh.anchor}`;
        throw new LedgerError("endpoints-disagree", message, { endpoints: [first.label, other.label] });
      } catch (error) {
        if (!isPassing(error) || (error as LedgerError).code === "endpoints-disagree") throw error;
      } finally {
        other.close();
      }
    }),
  );
}

/** Returns the first endpoint that serves the chain; fails with the last one's error if none does. */
export async function firstEndpoint(urls: readonly string[], chainId: bigint): Promise<Endpoint> {
  let last: unknown = new LedgerError("refused", "no ledger endpoint was given");
  for (const url of urls) {
    const endpoint = new Endpoint({ url, chainId });
    try {
      await endpoint.send("eth_blockNumber");
      return endpoint;
    } catch (error) {
      endpoint.close();
      if (!isPassing(error)) throw error;
      last = error;
    }
  }
  throw last;
}

/** An account that several processes use, with the folder of the lock by which they take turns. */
export interface SharedAccount {
  readonly wallet: Account;
  readonly turns: string;
}

/** Runs `work` with a sender for one account, which a string gives by its private key, and closes it afterwards. */
export async function withSender<T>(
  endpoint: Endpoint,
  account: string | Account | SharedAccount,
  work: (sender: TransactionSender) => Promise<T>,
  allowance?: Allowance,
): Promise<T> {
  const given = typeof account === "string" ? new Wallet(account) : account;
  const sender =
    "turns" in given
      ? new SharedSender({ endpoint, wallet: given.wallet, turns: given.turns, pollMs: 250, allowance })
      : new TransactionSender({ endpoint, wallet: given, pollMs: 250, allowance });
  try {
    return await work(sender);
  } finally {
    sender.close();
  }
}

/** States of a validator in the order of the registry's numbers. */
export const VALIDATOR_STATES = ["none", "admitted", "active", "exiting", "exited"] as const;

/** Returns the time of the newest block, or of the given one, in seconds since 1970. */
export async function blockTime(endpoint: Endpoint, block: number | "latest" = "latest"): Promise<number> {
  const tag = block === "latest" ? block : hexNumber(block);
  const answer = (await endpoint.send("eth_getBlockByNumber", [tag, false])) as { timestamp?: unknown } | null;
  if (typeof answer?.timestamp === "string") return Number(answer.timestamp);
  if (block !== "latest") await expectNotPruned(endpoint, block, "it returns no such block");
  throw new LedgerError("bad-answer", `${endpoint.label} returned no block ${block}`);
}
