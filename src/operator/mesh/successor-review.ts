/** Verifies a proposed move's successor contracts, both for the proposer and for each approving operator. */
import { type MeshAddresses, addressesAt, contractsAt } from "../../ledger/contracts.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { LedgerError } from "../../ledger/errors.js";
import { creationProblem } from "../../ledger/moves/creation-check.js";
import { moveWindow, newestState, storedAddresses } from "../../ledger/moves/stored-state.js";
import { checkSuccessor } from "../../ledger/moves/successor-check.js";
import { expectLogsServed } from "../../ledger/node-history.js";
import { RELEASES, type Release, releaseOf, whyNoTarget } from "../../ledger/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshLedger, rootNumber } from "../../committee/client/ledger.js";
import { type MeshParameters, parametersAt } from "../../committee/client/parameters.js";
import { openEndpoints } from "../../ledger/endpoints/group.js";

export interface ReviewedSuccessor {
  readonly release: Release;
  readonly parameters: MeshParameters;
}

/**
 * Checks the root CA's signature, the code and the creation of the contracts of `anchor`, and that they can still take
 * over. Unless the mesh file trusts one node, a quorum of endpoints has to confirm that.
 * @throws SwarmkeepError `wrong-successor`; LedgerError `unknown-release`, `endpoints-disagree`
 */
export async function reviewSuccessor(ledger: MeshLedger, anchor: string): Promise<ReviewedSuccessor> {
  const { mesh } = ledger;
  if (mesh.rpc.length === 1) return reviewAt(ledger, anchor);
  const endpoint = openEndpoints(mesh);
  return reviewAt({ ...ledger, endpoint }, anchor).finally(() => endpoint.close());
}

async function reviewAt(ledger: MeshLedger, anchor: string): Promise<ReviewedSuccessor> {
  const { mesh, addresses: former } = ledger;
  const { provider } = ledger.endpoint;
  const next = await storedAddresses(newestState(provider), anchor).catch((error: unknown) => {
    const hasNone = error instanceof LedgerError && error.code === "no-mesh";
    throw hasNone ? wrongSuccessor(anchor, "it was not deployed for this mesh, or has no genesis yet") : error;
  });
  const verdict = await checkSuccessor(
    { provider, chainId: mesh.chainId, meshId: toHex0x(mesh.meshId) },
    former.anchor,
    next,
  );
  if (verdict.kind === "newer") {
    throw new LedgerError("unknown-release", `the trust anchor ${anchor} cannot be checked: ${verdict.reason}`, {
      anchor,
    });
  }
  if (verdict.kind !== "genuine") throw wrongSuccessor(anchor, verdict.reason);
  const { release, deployedIn } = verdict;
  const older = whyNoTarget(release);
  if (older !== undefined) throw wrongSuccessor(anchor, older);
  // Members will need the successor's events since its deployment. When a naming is renewed, these may have been
  // pruned.
  if (ledger.places.next?.anchor === anchor) {
    await expectLogsServed(ledger.endpoint, deployedIn, await provider.getBlockNumber());
  }
  const problem =
    (await creationProblem(provider, former.anchor, next, deployedIn)) ?? (await whyOutdated(ledger, next));
  if (problem !== undefined) throw wrongSuccessor(anchor, problem);
  return { release, parameters: await parametersAt(contractsAt(next, provider).anchor) };
}

/** Returns why genuine contracts of the newest release must not be named any more; undefined if they can be. */
export async function whyOutdated(ledger: MeshLedger, next: MeshAddresses): Promise<string | undefined> {
  const { provider } = ledger.endpoint;
  const named = ledger.places.next;
  if (named?.anchor === next.anchor) {
    return RELEASES[await ledger.release()].namesAgain ? named.obstacle?.reason : undefined;
  }
  const { anchor, registry, fleets } = contractsAt(next, provider);
  // Reject contracts to which an abandoned move has already copied data. The first copy fixes how many validators and
  // devices are copied, so any registered since then would be lost.
  const copies = await Promise.all([registry.adoption(), fleets.adoption()]);
  if (copies.some(({ end }) => end !== 0n) || (await fleets.grantCount()) !== 0n) {
    return "it has the copies of a move that was given up";
  }
  if (Number((await anchor.currentRoot()).number) !== (await rootNumber(ledger)))
    return "it is bound to a replaced root key";
  const state = newestState(provider);
  const { isOfKeysInOffice, until, copiedUnder } = await moveWindow(state, ledger.addresses, next.anchor);
  if (copiedUnder !== 0n) return "it is bound to the naming of a move that was given up";
  if (!isOfKeysInOffice) return "it is bound to group keys that are not in office";
  return (await state.time()) > until ? "it was deployed more than 30 days ago" : undefined;
}

/** Describes the devices that a move to a genuine successor loses because they were registered after its first copy. */
export async function lossesBy({ contracts, endpoint }: MeshLedger, anchor: string): Promise<readonly string[]> {
  const { fleets } = contractsAt(await addressesAt(anchor, endpoint.provider), endpoint.provider);
  const [{ end }, next] = await Promise.all([fleets.adoption(), contracts.fleets.nextIndex()]);
  // From release 5 on, the first copied grant fixes the end, even at 0.
  const isFixed =
    end !== 0n ||
    ((await fleets.grantCount()) !== 0n && RELEASES[await releaseOf(anchor, endpoint.provider)].ignoresPredecessor);
  if (!isFixed || next <= end) return [];
  return [
    `warning      the move revokes the devices ${end} to ${next - 1n}, which were registered after its first copy: they have to be registered and enrolled again`,
  ];
}

/** Returns the mesh's parameters with the last committee size that the committee has decided. */
export async function parametersInForce({ contracts }: MeshLedger): Promise<MeshParameters> {
  return { ...(await parametersAt(contracts.anchor)), committeeSize: Number(await contracts.rotation.seats()) };
}

export function wrongSuccessor(nextAnchor: string, why: string): SwarmkeepError {
  return new SwarmkeepError(`the trust anchor ${nextAnchor} must not be approved: ${why}`, {
    kind: "refused",
    code: "wrong-successor",
    advice:
      "Do not approve it, and contact the founder. Without move.json in the founder's folder, `swarmkeep mesh migrate` deploys other contracts.",
    details: { nextAnchor },
  });
}
