/** The participants that a genesis names: how the root's owner sees them, and the payment of their first funds. */
import { JsonFields } from "../../../base/encoding/json-fields.js";
import type { Endpoint } from "../../../base/ledger/endpoint.js";
import type { TransactionSender } from "../../../base/ledger/sender.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { formatEther } from "../../../base/statements/ether.js";
import { parseJsonObject } from "../../../base/statements/json.js";
import { OPEN_ADMISSION, quorumOf } from "../../../base/statements/quorum.js";
import { decodeText, quotedText } from "../../../base/statements/text.js";
import { when } from "../../../base/statements/time.js";
import { nameSpaceOfScope } from "../../../ca/core/names/name-grants.js";
import { type MeshLedger, VALIDATOR_STATES } from "../ledger.js";
import { type GenesisDocument, type GenesisMember, parseMember } from "./genesis.js";

export type GenesisPlan = Pick<GenesisDocument, "members" | "registrars" | "parameters">;

interface Founders {
  readonly members: readonly GenesisMember[];
  readonly registrars: readonly { readonly account: string }[];
}

const GENESIS_FILE = "genesis.json";
const PAYMENTS_FILE = "payments.json";
const MAXIMUM_BYTES = 1 << 24;

async function fieldsOf(path: string): Promise<JsonFields | undefined> {
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return undefined;
  const damaged = (): SwarmkeepError =>
    new SwarmkeepError(`${path} has invalid content`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup.",
      details: { path },
    });
  return new JsonFields(parseJsonObject(decodeText(content), damaged), damaged);
}

/**
 * Reads the participants of the genesis that the root of this folder has signed; none before the deployment.
 * @throws SwarmkeepError `operator-folder-damaged`, `bad-member`
 */
export async function readFounders(folder: Pick<DataFolder, "file">): Promise<Founders> {
  const path = folder.file(GENESIS_FILE);
  const fields = await fieldsOf(path);
  const list = (name: string): string[] =>
    fields?.read(name, "a list", (value) =>
      Array.isArray(value) ? value.map((one) => JSON.stringify(one)) : undefined,
    ) ?? [];
  return {
    members: list("members").map((text) => parseMember(text, path)),
    registrars: list("registrars").map((text) => JSON.parse(text) as { account: string }),
  };
}

/** Returns the operator's name in quotes, safe for a terminal; its hash for the member file of an earlier release. */
export function operatorName({ name, operator }: Pick<GenesisMember, "name" | "operator">): string {
  return name === undefined ? `${operator.slice(0, 18)}...` : quotedText(name);
}

/** Returns the sum of `payFounders`. @param gas wei for each account, besides a validator's stake */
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
      // Such a scope looks like a group of devices, and the earliest grant has the names.
      ...scopes
        .flatMap((scope) => nameSpaceOfScope(scope) ?? [])
        .map((space) => `             and all names in ${space}, ahead of every later registrar`),
      `             until ${when(Number(expiry))}; ${candidates} of them may become validators`,
    ]),
    `quorum       ${t} of ${n} sign; ${parameters.admission === OPEN_ADMISSION ? "any account can join" : "the committee admits others"}, with a stake of ${stake}`,
    ...(parameters.epochSeconds === 0
      ? ["rotation     none, since epochSeconds is 0: a member is replaced only after a move to other contracts"]
      : []),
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
 * Sends `gas` wei to each founder, and also the minimum stake to each validator that has not staked. No account is paid
 * twice: the nonce of its payment is on disk before it is sent, and a used nonce counts as paid.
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
  const recorded = await fieldsOf(path);
  const used = await nextNonce(endpoint, sender.address);
  const nonces = new Map<string, number>();
  for (const { account } of [...members, ...registrars]) {
    if (recorded?.value(account) === undefined) continue;
    const nonce = Number(recorded.bigint(account, "a nonce", Number.MAX_SAFE_INTEGER));
    if (nonce < used) nonces.set(account, nonce);
  }
  for (const [account, value] of due) {
    if (nonces.has(account)) continue;
    nonces.set(account, await nextNonce(endpoint, sender.address));
    await writeAtomically(path, `${JSON.stringify(Object.fromEntries(nonces))}\n`);
    await sender.send({ to: account, data: "0x", value, action: `pay ${account}` });
  }
}
