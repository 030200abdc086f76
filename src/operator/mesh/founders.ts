/** Reads and displays the participants listed in a genesis, and pays their initial funds. */
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatEther } from "../../base/statements/ether.js";
import { OPEN_ADMISSION, quorumOf } from "../../base/statements/quorum.js";
import { quotedText } from "../../base/statements/text.js";
import { grantEndText } from "../../base/statements/grant-term.js";
import { nameSpaceOfScope } from "../../ca/core/names/name-grants.js";
import { describeSpace, spaceWarnings } from "../../ca/core/names/space-words.js";
import { isOfUsages } from "../../ca/core/profiles/profile-spaces.js";
import { type MeshLedger, VALIDATOR_STATES } from "../../committee/client/ledger.js";
import { type GenesisDocument, type GenesisMember, GENESIS_MEMBER } from "./genesis.js";
import { describeOutage } from "./outage-summary.js";

export type GenesisPlan = Pick<GenesisDocument, "members" | "registrars" | "parameters">;

const FOUNDERS = v.object({ members: v.array(GENESIS_MEMBER), registrars: v.array(v.object({ account: v.string() })) });
type Founders = v.InferOutput<typeof FOUNDERS>;

const GENESIS_FILE = "genesis.json";
const PAYMENTS_FILE = "payments.json";
const MAXIMUM_BYTES = 1 << 24;

async function readStored<T>(schema: v.Schema<T>, path: string): Promise<T | undefined> {
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return undefined;
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup.",
      details: { path },
    });
  return v.readEdited(schema, content, damaged);
}

/**
 * Reads the participants of the genesis that the root of this folder has signed; none before the deployment.
 * @throws SwarmkeepError `operator-folder-damaged`, `bad-member`
 */
export async function readFounders(folder: Pick<DataFolder, "file">): Promise<Founders> {
  return (await readStored(FOUNDERS, folder.file(GENESIS_FILE))) ?? { members: [], registrars: [] };
}

/**
 * Returns the genesis members, or an empty list if the folder has no readable genesis. The names are only for display.
 */
export async function foundingMembers(folder: string): Promise<readonly GenesisMember[]> {
  try {
    return (await readFounders({ file: (...names) => join(folder, ...names) })).members;
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}

/** Returns the operator's name, quoted and safe to print. Member files from older versions have only its hash. */
export function operatorName({ name, operator }: Pick<GenesisMember, "name" | "operator">): string {
  return name === undefined ? `${operator.slice(0, 18)}...` : quotedText(name);
}

/**
 * Returns the coin with which an operator starts on a consortium's ledger, in wei: 1,000 ether and ten stakes. At the
 * lowest price, one ether buys 10^12 gas. The amount is no larger because an account can raise the price for all others
 * as long as it can pay for full blocks.
 */
export function operatorCoin(minimumStake: bigint): bigint {
  return 1_000n * 10n ** 18n + 10n * minimumStake;
}

/** Returns the total that `payFounders` sends. @param gas wei for each account, besides a validator's stake */
export function totalPayment({ members, registrars, parameters }: GenesisPlan, gas: bigint): bigint {
  return BigInt(members.length) * (parameters.minimumStake + gas) + BigInt(registrars.length) * gas;
}

/** Describes a genesis before the root signs it. A name is last in its line, so that it cannot pose as another column. */
export function describeGenesis(plan: GenesisPlan, gas: bigint | undefined, costOfDay: string): string {
  const { members, registrars, parameters } = plan;
  const { n, t } = quorumOf(parameters.committeeSize);
  const stake = formatEther(parameters.minimumStake);
  return [
    "The root CA is about to sign this genesis, which cannot be changed:",
    ...members.map(
      (member, i) =>
        `${(i < n ? "validator" : "reserve").padEnd(12)} ${member.account}  operator ${operatorName(member)}`,
    ),
    ...registrars.flatMap(({ account, indexes, scopes, expiry, candidates }) => [
      `registrar    ${account}  ${indexes} devices in ${scopes.join(", ")}`,
      // Spell out scopes that grant names: they look like device groups, but take priority over all later grants.
      ...scopes
        .flatMap((scope) => nameSpaceOfScope(scope) ?? [])
        .flatMap((space) => [
          `and ${describeSpace(space)}${isOfUsages(space) ? "" : ", ahead of every later registrar"}`,
          ...spaceWarnings([space]),
        ])
        .map((line) => `             ${line}`),
      `             until ${grantEndText(expiry)}; ${candidates} of them may become validators`,
    ]),
    `quorum       ${t} of ${n} sign; ${parameters.admission === OPEN_ADMISSION ? "any account can join" : "the committee admits others"}, with a stake of ${stake}`,
    ...(parameters.epochSeconds === 0
      ? ["rotation     none, since epochSeconds is 0: a member is replaced only after a move to other contracts"]
      : []),
    ...describeOutage(parameters),
    ...(gas === undefined
      ? []
      : [
          `payments     ${formatEther(totalPayment(plan, gas))} from your account: the stakes, and ${formatEther(gas)} each for gas`,
        ]),
    `cost         ${costOfDay}`,
    "Each operator chose its own name: compare the accounts with them over another channel.",
    "",
  ].join("\n");
}

async function nextNonce(endpoint: Endpoint, account: string): Promise<number> {
  return Number(await endpoint.send("eth_getTransactionCount", [account, "pending"]));
}

/**
 * Sends `gas` wei to each validator and registrar in the genesis, and also the minimum stake to each validator that has
 * not staked. No account is paid twice: the nonce of its payment is on disk before it is sent, and a used nonce counts
 * as paid.
 * @throws LedgerError; SwarmkeepError `operator-folder-damaged`
 */
export async function payFounders(
  folder: DataFolder,
  { contracts, endpoint }: Pick<MeshLedger, "contracts" | "endpoint">,
  sender: TransactionSender,
  gas: bigint,
): Promise<void> {
  const [{ members, registrars }, stake] = await Promise.all([readFounders(folder), contracts.anchor.minimumStake()]);
  const due = new Map(registrars.map(({ account }) => [account, gas]));
  for (const { account } of members) {
    const { state } = await contracts.registry.validator(account);
    if (VALIDATOR_STATES[Number(state)] === "admitted") due.set(account, stake + gas);
  }
  const path = folder.file(PAYMENTS_FILE);
  const recorded = await readStored(v.record(v.integer()), path);
  const used = await nextNonce(endpoint, sender.address);
  const nonces = new Map<string, number>();
  for (const { account } of [...members, ...registrars]) {
    const nonce = recorded?.[account];
    if (nonce !== undefined && nonce < used) nonces.set(account, nonce);
  }
  for (const [account, value] of due) {
    if (nonces.has(account)) continue;
    nonces.set(account, await nextNonce(endpoint, sender.address));
    await writeAtomically(path, `${JSON.stringify(Object.fromEntries(nonces))}\n`);
    await sender.send({ to: account, data: "0x", value, action: `pay ${account}` });
  }
}
