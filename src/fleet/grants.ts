/**
 * Grants as they are now, after cancellations and transfers, and a registrar's transactions that change a fleet's
 * grant.
 */
import { ZeroAddress } from "ethers";

import { expectRemedies } from "../committee/client/older-contracts.js";
import { INTERFACES } from "../ledger/contracts.js";
import type { Fleet, Grant, Projection } from "../ledger/projection.js";
import { GRANT_COUNTING, RELEASES } from "../ledger/release.js";
import type { Receipt, TransactionSender } from "../ledger/sender.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { parseCount } from "../base/runtime/option-values.js";
import { scopeContains } from "../base/statements/scope.js";
import { when } from "../base/statements/time.js";
import { type MeshLedger, blockTime, assertNotMoving } from "../committee/client/ledger.js";
import { grantsOf, readMeshState } from "../committee/client/mesh-state.js";
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";

/** Limit of grants or fleets in one command or proposal. Each takes a transaction. */
export const MAXIMUM_NUMBERS = 256;

/** Returns the state of all registrars at the newest block. */
export async function grantsAndFleets(ledger: MeshLedger): Promise<Pick<Projection, "grants" | "fleets">> {
  return (await readMeshState(ledger)).projection;
}

/**
 * Parses grant or fleet numbers, sorted and deduplicated.
 * @throws SwarmkeepError `too-many-numbers`, and the errors of `parseCount`
 */
export function numbersOf(given: readonly (string | number | bigint)[], flag: string): bigint[] {
  const numbers = [...new Set(given.map((one) => parseCount(String(one), flag, 2 ** 32 - 1, 1)))];
  if (numbers.length <= MAXIMUM_NUMBERS) return numbers.sort((a, b) => a - b).map(BigInt);
  throw new SwarmkeepError(`one command takes up to ${MAXIMUM_NUMBERS} grants or fleets, not ${numbers.length}`, {
    kind: "usage",
    code: "too-many-numbers",
    advice: `Name some of them with ${flag}, and repeat the command for the others.`,
  });
}

/** @throws SwarmkeepError `no-such-fleet` */
export function fleetIn({ fleets }: Pick<Projection, "fleets">, fleetId: bigint): Fleet {
  const fleet = fleets.get(fleetId);
  if (fleet !== undefined) return fleet;
  throw new SwarmkeepError(`the ledger has no fleet ${fleetId}`, {
    kind: "usage",
    code: "no-such-fleet",
    advice: "Use the number that `swarmkeep fleet register` printed.",
    details: { fleetId: Number(fleetId) },
  });
}

/** Returns what remains of a grant. @throws SwarmkeepError `no-such-grant`, `grant-cancelled` */
export async function grantInForce({ contracts }: MeshLedger, grantId: bigint) {
  const { registrar, remaining, candidates, expiry } = await contracts.fleets.grantOf(grantId);
  if (registrar !== ZeroAddress) return { registrar, remaining, candidates, expiry };
  if (expiry === 0n) {
    throw new SwarmkeepError(`the ledger has no grant ${grantId}`, {
      kind: "usage",
      code: "no-such-grant",
      advice: "Use the number that `swarmkeep mesh grant --statement` printed; `swarmkeep fleet grants` lists it too.",
      details: { grantId },
    });
  }
  throw new SwarmkeepError(`grant ${grantId} was cancelled`, {
    kind: "refused",
    code: "grant-cancelled",
    advice: "The validators' operators can put its fleets under another grant with `swarmkeep mesh transfer`.",
    details: { grantId },
  });
}

/** Returns the scopes in all grants of an account. */
export async function grantedScopes(ledger: MeshLedger, registrar: string): Promise<readonly string[]> {
  return (await grantsOf(ledger, registrar)).flatMap(({ scopes }) => [...scopes]);
}

/**
 * Returns the registrar's grant with this number. Without a number, returns its only device grant, or the only one that
 * is not used up, expired or replaced by one that ends later and is at least as large.
 * @param choice.except a grant that must not be chosen by default
 * @param choice.needed scopes of the fleet; grants that lack one are chosen only if all do, so that the caller names the scope
 * @throws SwarmkeepError `no-grant`
 */
export async function grantOf(
  ledger: MeshLedger,
  registrar: string,
  grantId: bigint | undefined,
  { except, needed = [] }: { readonly except?: bigint; readonly needed?: readonly string[] } = {},
): Promise<Grant> {
  const isDefault = (one: Grant): boolean => one.grantId !== except && !one.scopes.every(nameSpaceOfScope);
  const own = (await grantsOf(ledger, registrar)).filter((one) =>
    grantId === undefined ? isDefault(one) : one.grantId === grantId,
  );
  const covering = own.filter(({ scopes }) => needed.every((scope) => scopes.some((one) => scopeContains(one, scope))));
  const given = covering.length > 0 ? covering : own;
  const [first, second] = given.length > 1 ? await withRoom(ledger, given) : given;
  if (first !== undefined && second === undefined) return first;
  throw noGrant(registrar, given, grantId);
}

async function withRoom(ledger: MeshLedger, grants: readonly Grant[]): Promise<readonly Grant[]> {
  const now = await blockTime(ledger.endpoint);
  const rests = await Promise.all(grants.map(({ grantId }) => ledger.contracts.fleets.grantOf(grantId)));
  const usable = grants.filter(({ expiry }, i) => expiry >= now && rests[i]?.remaining !== 0n);
  const isRenewed = ({ expiry, indexes, scopes }: Grant): boolean =>
    usable.some(
      (later) =>
        later.expiry > expiry && later.indexes >= indexes && scopes.every((scope) => later.scopes.includes(scope)),
    );
  return usable.filter((grant) => !isRenewed(grant));
}

/** @param found the account's grants, if no default could be chosen among them */
export function noGrant(registrar: string, found: readonly Grant[] = [], grantId?: bigint): SwarmkeepError {
  const has = found.length === 0 ? "no grant" : `the grants ${found.map((one) => one.grantId).join(", ")}`;
  return new SwarmkeepError(`the account ${registrar} has ${has}`, {
    kind: "usage",
    code: "no-grant",
    advice:
      found.length === 0 ? "Ask the mesh's operators for one (`swarmkeep mesh grant`)." : "Select one with --grant.",
    details: { registrar, grantId },
  });
}

/**
 * Checks that a grant has room for a batch.
 * @throws SwarmkeepError `grant-used-up`, and the errors of `grantInForce`
 */
export async function expectRoom(ledger: MeshLedger, grantId: bigint, count: number): Promise<void> {
  const { remaining, expiry } = await grantInForce(ledger, grantId);
  const isExpired = expiry < (await blockTime(ledger.endpoint));
  if (!isExpired && count <= remaining) return;
  const release = await ledger.release();
  const why = isExpired
    ? `expired at ${when(Number(expiry))}`
    : `has room for ${remaining} more devices, not ${count}: ${GRANT_COUNTING[release]}`;
  const then = RELEASES[release].hasRemedies
    ? "A fleet continues under it after `swarmkeep fleet take`."
    : "At these contracts it needs a new fleet (`swarmkeep fleet register --grant`); after `swarmkeep mesh migrate`, a fleet can change its grant.";
  throw new SwarmkeepError(`grant ${grantId} ${why}`, {
    kind: "refused",
    code: "grant-used-up",
    advice: `Ask the mesh's operators for another grant (\`swarmkeep mesh grant\`). ${then}`,
    details: { grantId, remaining, expiry },
  });
}

/**
 * Checks that a fleet can be put under a grant.
 * @returns the first arguments of `transferFleet` and `takeFleet`
 * @throws SwarmkeepError `bad-transfer`, and the errors of `fleetIn` and `grantInForce`
 */
export async function transferArguments(
  ledger: MeshLedger,
  fleetId: bigint,
  grantId: bigint,
): Promise<readonly unknown[]> {
  const { expiry } = await grantInForce(ledger, grantId);
  const [projection, now] = await Promise.all([grantsAndFleets(ledger), blockTime(ledger.endpoint)]);
  const { policy, grantId: current } = fleetIn(projection, fleetId);
  const scopes = [...(projection.grants.get(grantId)?.scopes ?? [])];
  const outside = policy.scopes.find((scope) => !scopes.some((outer) => scopeContains(outer, scope)));
  const refused = (why: string): SwarmkeepError =>
    new SwarmkeepError(`fleet ${fleetId} cannot be put under grant ${grantId}: ${why}`, {
      kind: "refused",
      code: "bad-transfer",
      advice: "Use another grant that is valid, and contains all scopes of the fleet.",
      details: { fleetId, grantId },
    });
  if (current === grantId) throw refused("it is under that grant already");
  if (expiry < now) throw refused(`the grant expired at ${when(Number(expiry))}`);
  if (outside !== undefined) throw refused(`its scope ${outside} is outside those of the grant, ${scopes.join(", ")}`);
  return [fleetId, grantId, scopes, { ...policy, scopes: [...policy.scopes] }];
}

const expectTransfers = (ledger: MeshLedger): Promise<void> =>
  expectRemedies(ledger, "put a fleet under another grant", "Until then, another grant needs a new fleet.");

/**
 * Allows another registrar to take a fleet.
 * @param to zero withdraws the offer
 * @returns undefined if the sender's fleet has this offer already, so that nothing was sent
 * @throws SwarmkeepError `contracts-too-old`, `mesh-moving`; LedgerError `reverted`
 */
export async function offerFleet(
  ledger: MeshLedger,
  sender: TransactionSender,
  fleetId: bigint,
  to: string,
): Promise<Receipt | undefined> {
  await expectTransfers(ledger);
  if (to !== ZeroAddress) assertNotMoving(ledger);
  const isOwn = (await grantsAndFleets(ledger)).fleets.get(fleetId)?.registrar === sender.address;
  if (isOwn && (await ledger.contracts.fleets.offerOf(fleetId)) === to) return undefined;
  const data = ledger.contracts.fleets.interface.encodeFunctionData("offerFleet", [fleetId, to]);
  return sender.send({ to: ledger.addresses.fleets, data, action: `offer fleet ${fleetId}` });
}

/**
 * Puts an own or an offered fleet under a grant of the sender.
 * @throws SwarmkeepError `contracts-too-old`, `mesh-moving`, those of `grantOf` and `transferArguments`; LedgerError
 *   `reverted`
 */
export async function takeFleet(
  ledger: MeshLedger,
  sender: TransactionSender,
  fleetId: bigint,
  wanted: bigint | undefined,
): Promise<{ readonly grantId: bigint; readonly receipt: Receipt }> {
  await expectTransfers(ledger);
  assertNotMoving(ledger);
  const { fleets } = ledger.contracts;
  const { grantId } = await grantOf(ledger, sender.address, wanted, {
    except: (await fleets.fleetOf(fleetId)).grantId,
  });
  const data = INTERFACES.fleets.encodeFunctionData("takeFleet", await transferArguments(ledger, fleetId, grantId));
  return {
    grantId,
    receipt: await sender.send({ to: ledger.addresses.fleets, data, action: `take fleet ${fleetId}` }),
  };
}
