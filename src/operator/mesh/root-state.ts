/** The current root, as commands read it from the ledger. */
import { toHex0x } from "../../base/encoding/hex.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { expectRemedies } from "../../committee/client/older-contracts.js";
import { RELEASES } from "../../ledger/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { leftOutCertificates } from "../../ca/client/roots/ledger-certificates.js";
import { type LedgerRoots, rootsOf } from "../../ca/client/roots/ledger-roots.js";
import { hasSameKey } from "../../ca/core/roots/root-steps.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import {
  type MeshState,
  type StateLedger,
  type StateOptions,
  readMeshState,
} from "../../committee/client/mesh-state.js";
import type { RootAuthority } from "./root-ca.js";
import { when } from "../../base/statements/time.js";

/**
 * Reads the mesh's state, with all that is needed to judge its certificates as validators do.
 * @param contracts further contracts whose state is needed
 * @throws LedgerError as `readMeshState`
 */
export async function readCertifiedState(
  ledger: StateLedger,
  contracts: StateOptions["contracts"] = [],
  parts: StateOptions["parts"] = [],
): Promise<MeshState> {
  const state = await readMeshState(ledger, { contracts: ["groupKeys", ...contracts], parts });
  state.projection.identity = { mesh: ledger.mesh, addresses: ledger.places.first.addresses };
  state.projection.time = await blockTime(ledger.endpoint);
  return state;
}

/**
 * Returns the mesh's verified root certificates, from the original one to the current one.
 * @throws LedgerError as `readMeshState`
 */
export async function readRoots(ledger: MeshLedger): Promise<LedgerRoots> {
  const { changesRoot } = RELEASES[await ledger.release()];
  const { rootChanges } = changesRoot ? (await readMeshState(ledger)).projection : { rootChanges: [] };
  return rootsOf({ rootChanges, time: rootChanges.length === 0 ? 0 : await blockTime(ledger.endpoint) }, ledger.mesh);
}

export const IF_STOLEN =
  "If the founder did not sign it, the root key is stolen: run `swarmkeep mesh root replace --stolen`.";

/** Describes the root's certificates on the ledger that validators leave out. @throws LedgerError as `readMeshState` */
export async function readLeftOut(ledger: StateLedger): Promise<string[]> {
  const { projection } = await readCertifiedState(ledger);
  return leftOutCertificates(projection).map((problem) => `${problem}, so validators do not serve it`);
}

/**
 * Returns the root fingerprint to pin: that of the current key's first certificate, which stays in the root history
 * after renewals.
 */
export function pinOf({ certificates, current }: LedgerRoots): Uint8Array {
  return fingerprintOf((certificates.find((one) => hasSameKey(one, current)) as X509Certificate).encoded);
}

/** Returns the pending replacement of the root by its spare key, if any. */
export async function waitingRoot(ledger: MeshLedger) {
  if (!RELEASES[await ledger.release()].changesRoot) return undefined;
  const { request, until, link } = await ledger.contracts.anchor.waitingRoot();
  return BigInt(request) === 0n ? undefined : { request, until: Number(until), certificateHash: link.certificateHash };
}

export function describeWaitingRoot(waiting: { readonly until: number } | undefined): string[] {
  if (waiting === undefined) return [];
  return [
    `spare key    can replace the root after ${when(waiting.until)}, unless the operators approve \`swarmkeep mesh cancel-root-replacement\``,
  ];
}

/**
 * Checks that the mesh's contracts support renewing and replacing the root.
 * @throws SwarmkeepError `contracts-too-old`
 */
export function expectChangeableRoot(ledger: MeshLedger): Promise<void> {
  return expectRemedies(ledger, "renew or replace the root", "An expired root can still sign the move.", "changesRoot");
}

/**
 * Checks that the folder's root key is the current one on the ledger.
 * @throws SwarmkeepError `root-not-in-force`
 */
export function expectInForce(root: RootAuthority, { current }: Pick<LedgerRoots, "current">): void {
  if (hasSameKey(root, current)) return;
  throw new SwarmkeepError("the root key of this folder is not the current root key on the ledger", {
    kind: "refused",
    code: "root-not-in-force",
    advice:
      "Use the folder with the current key, or complete the replacement: `swarmkeep mesh root replace --statement FILE`.",
  });
}

/** Returns r and s as arguments of the contracts. */
export function halvesOf(signature: Uint8Array): [r: string, s: string] {
  return [toHex0x(signature.subarray(0, 32)), toHex0x(signature.subarray(32))];
}
