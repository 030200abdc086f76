/**
 * The replacement of a registrar's key in one round of approvals: its grants are cancelled, the new account gets equal ones, and
 * the fleets are put under them. The ledger sees the ordinary statements of those three kinds.
 */
import { randomBytes } from "node:crypto";

import { ZeroAddress } from "ethers";

import { toHex0x } from "../../../base/encoding/hex.js";
import { expectRemedies } from "../../../committee/client/older-contracts.js";
import { parseAddress } from "../../../ledger/address.js";
import type { Grant } from "../../../ledger/projection.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import { LASTING_EXPIRY } from "../../../base/statements/grant-term.js";
import { meshNames } from "../../names/mesh-names.js";
import { MAXIMUM_NUMBERS, grantsAndFleets, noGrant, numbersOf } from "../../../fleet/grants.js";
import { expectGrantable, nameSpaceOfScope } from "../../../ca/core/names/name-grants.js";
import { ANY_GRANT } from "../../../committee/core/open-transfer.js";
import { expectGoverning } from "../../../committee/client/key-standing.js";
import { type MeshLedger, blockTime, assertNotMoving, withLedger } from "../../../committee/client/ledger.js";
import { ProposalFields, type ProposalDomain, badStatement } from "../proposal-fields.js";
import { type AnyProposalKind, LIFETIME, type Submitted, expiryOf, optionMissing, outdated } from "../proposal-kind.js";
import { GRANT_CANCELLATION } from "./grant-cancellation.js";
import { GRANT, type GrantProposal } from "./grant.js";
import { TRANSFER } from "./transfer.js";

/** A grant for the new account, and the fleets that are put under it. */
interface Successor extends Pick<GrantProposal, "scopes" | "indexes" | "candidates" | "expiry" | "salt"> {
  readonly fleetIds: readonly bigint[];
}

interface Replacement extends ProposalDomain {
  /** The fleet registry. */
  readonly fleets: string;
  /** The new account. */
  readonly registrar: string;
  /** The grants to cancel. */
  readonly grants: readonly bigint[];
  readonly successors: readonly Successor[];
  /** Number of grant cancellations and fleet transfers that the committee had made when this proposal was created. */
  readonly decisions: bigint;
  readonly expiry: bigint;
}

interface ReplacementOptions {
  readonly registrar?: string;
  readonly grant?: readonly string[];
  readonly newRegistrar?: string;
  readonly lifetime: string;
}

const KIND = "swarmkeep-registrar-replacement/1";
/** Members sign a transfer once the new grant is final, which takes seconds on a local chain. */
const FINALITY = { attempts: 8, milliseconds: 4_000 } as const;

const grantOf = (all: Replacement, successor: Successor): GrantProposal => ({ ...all, ...successor });
const transferOf = (all: Replacement, fleetIds: readonly bigint[], grantId = ANY_GRANT) => ({
  ...all,
  fleetIds,
  grantId,
});
const expectRelease = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "replace a registrar", "Until then, `swarmkeep mesh revoke` revokes its devices.");

async function propose(ledger: MeshLedger, options: ReplacementOptions): Promise<Replacement> {
  if (options.newRegistrar === undefined || (options.registrar === undefined) === (options.grant === undefined)) {
    throw optionMissing("replace-registrar", "--new-registrar, and either --registrar or --grant");
  }
  const registrar = parseAddress(options.newRegistrar, "--new-registrar");
  const former = options.registrar === undefined ? undefined : parseAddress(options.registrar, "--registrar");
  const named = numbersOf(options.grant ?? [], "--grant");
  await expectRelease(ledger);
  const { mesh, contracts } = ledger;
  const [state, now, expiry] = [
    await grantsAndFleets(ledger),
    BigInt(await blockTime(ledger.endpoint)),
    expiryOf(options),
  ];
  const replaced = [...state.grants.values()].filter((one) => one.registrar === former || named.includes(one.grantId));
  if (former !== undefined && replaced.length === 0) throw noGrant(former);
  const successors: Successor[] = [];
  for (const grant of replaced) {
    const fleetIds = numbersOf(
      [...state.fleets.values()].filter((one) => one.grantId === grant.grantId).map((one) => one.fleetId),
      "--grant",
    );
    // An expired grant is replaced only if it has fleets, which need a valid grant. Its names are not granted again.
    const isExpired = grant.expiry <= now;
    if (isExpired && fleetIds.length === 0) continue;
    // Cancelling a grant clears its remaining budget on the ledger, so use the original device count.
    const rest =
      grant.registrar === ZeroAddress
        ? { remaining: grant.indexes, candidates: 0n }
        : await contracts.fleets.grantOf(grant.grantId);
    successors.push({
      scopes: [...grant.scopes].filter((scope) => !isExpired || nameSpaceOfScope(scope) === undefined),
      indexes: rest.remaining || 1n,
      candidates: rest.candidates,
      expiry: grant.expiry < expiry ? BigInt(LASTING_EXPIRY) : grant.expiry,
      salt: toHex0x(randomBytes(32)),
      fleetIds,
    });
  }
  const grants = numbersOf([...named, ...replaced.map(({ grantId }) => grantId)], "--grant");
  const isFree = await freeScopes(ledger, registrar, grants);
  const proposal = {
    meshId: toHex0x(mesh.meshId),
    chainId: mesh.chainId,
    fleets: parseAddress(ledger.addresses.fleets, "fleets"),
    registrar,
    grants,
    successors: successors
      .map((one) => ({ ...one, scopes: one.scopes.filter(isFree) }))
      .filter(({ scopes }) => scopes.length > 0),
    decisions: await contracts.fleets.decisionCount(),
    expiry,
  };
  await expectPossible(ledger, proposal);
  return proposal;
}

/** Returns a test that fails for names that the root has withdrawn, or that another registrar has. */
async function freeScopes(
  ledger: MeshLedger,
  registrar: string,
  cancelled: readonly bigint[],
): Promise<(scope: string) => boolean> {
  const { permitted, grants } = await meshNames(ledger);
  const rights = { registrar, permitted, grants: grants.filter(({ grantId }) => !cancelled.includes(BigInt(grantId))) };
  return (scope) => {
    const space = nameSpaceOfScope(scope);
    try {
      if (space !== undefined) expectGrantable(space, rights);
      return true;
    } catch {
      return false;
    }
  };
}

function parse(text: string): Replacement {
  const file = new ProposalFields(text);
  if (file.kind !== KIND) throw badStatement("kind", file.kind);
  const common = { ...file.place(), fleets: file.address("fleets"), registrar: file.address("registrar") };
  const list = file.value("successors");
  if (!Array.isArray(list) || list.length > MAXIMUM_NUMBERS || list.some((one) => !Array.isArray(one?.fleetIds))) {
    throw badStatement("successors", list);
  }
  const successors = list.map((one: { readonly fleetIds: readonly unknown[] }): Successor => {
    const own = JSON.stringify({ ...one, ...common, chainId: String(common.chainId), kind: "swarmkeep-grant/1" });
    const { scopes, indexes, candidates, expiry, salt } = GRANT.parse(own);
    const fleetIds = one.fleetIds.length === 0 ? [] : new ProposalFields(own).numbers("fleetIds", MAXIMUM_NUMBERS);
    return { scopes, indexes, candidates, expiry, salt, fleetIds };
  });
  return {
    ...common,
    grants: file.numbers("grants", MAXIMUM_NUMBERS),
    successors,
    decisions: file.count("decisions", 2 ** 32, 0),
    expiry: file.time("expiry"),
  };
}

/**
 * Checks that the ledger would accept the replacement.
 * @returns the grants that still have to be cancelled
 */
async function expectPossible(ledger: MeshLedger, proposal: Replacement): Promise<readonly bigint[]> {
  await expectRelease(ledger);
  assertNotMoving(ledger);
  await expectGoverning(ledger);
  const { grants } = await grantsAndFleets(ledger);
  const { registrar, decisions, expiry } = proposal;
  if (registrar === ZeroAddress || proposal.grants.some((grantId) => grants.get(grantId)?.registrar === registrar)) {
    throw new SwarmkeepError(`the account ${registrar} cannot replace the registrar of these grants`, {
      kind: "usage",
      code: "bad-transfer",
      advice: "Create another account with `swarmkeep fleet init --copy-of`, and give it as --new-registrar.",
    });
  }
  if (expiry < (await blockTime(ledger.endpoint))) throw outdated("it has expired");
  // A transfer is valid only if its fleet was not transferred since decision number `decisions`. Reject a number that
  // the ledger has not reached, with which the signed transfers could be replayed after later ones.
  if (decisions > (await ledger.contracts.fleets.decisionCount()))
    throw outdated("it follows decisions that the committee has not made");
  const open = proposal.grants.filter((grantId) => grants.get(grantId)?.registrar !== ZeroAddress);
  if (open.length > 0) await GRANT_CANCELLATION.expectPossible(ledger, { ...proposal, grants: open });
  return open;
}

async function notes(ledger: MeshLedger, proposal: Replacement): Promise<readonly string[]> {
  const { grants, fleets } = await grantsAndFleets(ledger);
  const moved = proposal.successors.flatMap(({ fleetIds }) => fleetIds);
  const named = (account = ZeroAddress): string =>
    account === ZeroAddress ? "no registrar" : `the registrar ${account}`;
  const left = [...fleets.values()].filter(
    ({ fleetId, grantId }) => proposal.grants.includes(grantId) && !moved.includes(fleetId),
  );
  return [
    ...proposal.grants.map((grantId) => `Grant ${grantId} now has ${named(grants.get(grantId)?.registrar)}.`),
    ...moved.map((fleetId) => {
      const { registrar, grantId = 0n } = fleets.get(fleetId) ?? {};
      // Only warn about a fleet under another grant, since a thief of the key may have transferred it there.
      const isForeign = registrar !== proposal.registrar && !proposal.grants.includes(grantId);
      const warning = isForeign ? " WARNING: it is under none of the replaced grants, but is transferred too." : "";
      return `Fleet ${fleetId} now has ${named(registrar)}.${warning}`;
    }),
    ...left.map(
      ({ fleetId }) =>
        `Fleet ${fleetId} is not in this proposal; it needs \`swarmkeep mesh transfer\` or \`mesh revoke\`.`,
    ),
  ];
}

/**
 * Compares a grant with a proposal, ignoring the salt. The ledger does not store it, and any matching grant will do.
 */
function matchesProposal(grant: Grant, { registrar, scopes, indexes, expiry }: GrantProposal): boolean {
  return (
    grant.registrar === registrar &&
    grant.indexes === indexes &&
    grant.expiry === expiry &&
    grant.scopes.join() === scopes.join()
  );
}

async function whenFinal(transfer: () => Promise<Submitted>): Promise<Submitted> {
  const isEarly = (error: unknown): error is SwarmkeepError =>
    error instanceof SwarmkeepError && ["too-few-parts", "not-approved"].includes(error.code);
  try {
    return await retry(transfer, {
      attempts: FINALITY.attempts,
      delayAfter: (error) => (isEarly(error) ? FINALITY.milliseconds : undefined),
    });
  } catch (cause) {
    if (!isEarly(cause)) throw cause;
    throw new SwarmkeepError(`the grants are replaced, but the fleets are not transferred yet: ${cause.message}`, {
      kind: "network",
      code: "transfer-pending",
      advice: "Repeat this command when the new grants are final; it needs no new approvals.",
      cause,
    });
  }
}

export const REGISTRAR_REPLACEMENT: AnyProposalKind = {
  fileName: "registrar-replacement.json",
  isPermanent: true,
  needsRoot: false,
  signedByRoot: async (_ledger, _root, proposal) => proposal,
  command: {
    name: "replace-registrar",
    description:
      "propose to give a registrar's grants and fleets to a new account; with --statement, collect the committee's signatures and submit them",
    options: [
      ["--registrar <address>", "the account to replace, with all its grants"],
      ["--grant <number...>", "these grants instead, also cancelled ones"],
      ["--new-registrar <address>", "the new account"],
      LIFETIME,
    ],
  },
  isOf: (file) => file.kind === KIND,
  propose,
  parse,
  expectPossible,
  notes,
  // Only the ledger shows whose grants and fleets the file names.
  needsLedger: () => true,
  changes: (proposal: Replacement, mesh) =>
    withLedger(mesh, (ledger) => expectPossible(ledger, proposal).then(() => notes(ledger, proposal))),
  format(proposal) {
    const fields = { kind: KIND, ...proposal, chainId: String(proposal.chainId) };
    return `${JSON.stringify(fields, (_, value: unknown) => (typeof value === "bigint" ? Number(value) : value), 2)}\n`;
  },
  proposed(proposal: Replacement) {
    const { successors, registrar } = proposal;
    const cancellation = GRANT_CANCELLATION.proposed(proposal);
    const grants = successors.map((one) => GRANT.proposed(grantOf(proposal, one)));
    const fleetIds = successors.flatMap((one) => one.fleetIds);
    const transfers = fleetIds.map((fleetId) => TRANSFER.proposed(transferOf(proposal, [fleetId])).request);
    const moved = `The account ${registrar} gets the fleets ${fleetIds.join(", ")}. It then manages their devices alone, and can revoke them.`;
    return {
      ...cancellation,
      further: [...cancellation.further, ...grants.map(({ request }) => request), ...transfers],
      recipient: registrar,
      description: [
        ...[cancellation, ...grants].map(({ description }) => description),
        ...(fleetIds.length > 0 ? [moved] : []),
      ].join("\n"),
    };
  },
  /** Skips statements that are already on the ledger, so that an interrupted submission can be resumed. */
  async submit(ledger, validators, sender, proposal: Replacement) {
    const means = [ledger, validators, sender] as const;
    let last: Submitted | undefined;
    // Cancel first: the old key may be stolen, and its grants still own the names.
    const open = await expectPossible(ledger, proposal);
    if (open.length > 0) last = await GRANT_CANCELLATION.submit(...means, { ...proposal, grants: open });
    for (const grant of proposal.successors.map((one) => grantOf(proposal, one))) {
      if (!(await ledger.contracts.fleets.statementUsed(GRANT.digest(grant))))
        last = await GRANT.submit(...means, grant);
    }
    const { grants, fleets } = await grantsAndFleets(ledger);
    for (const successor of proposal.successors) {
      const grant = [...grants.values()].findLast((one) => matchesProposal(one, grantOf(proposal, successor)));
      if (grant === undefined) throw outdated("one of its new grants has since been cancelled");
      for (const fleetId of successor.fleetIds.filter((one) => fleets.get(one)?.registrar !== proposal.registrar)) {
        last = await whenFinal(() => TRANSFER.submit(...means, transferOf(proposal, [fleetId], grant.grantId)));
      }
    }
    if (last === undefined) throw outdated("it was submitted before");
    return { receipt: last.receipt, outcome: {} };
  },
};
