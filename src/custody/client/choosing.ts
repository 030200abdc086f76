/**
 * Chooses the custodians of a new key among candidates: asks each for its trust beacon (a signed status report),
 * measures latency and bandwidth, and applies the rules of `chooseCustodians`. The inputs are kept, so that `keys
 * explain` can replay the choice.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeBeacon } from "../core/beacon.js";
import {
  type Candidate,
  type Choice,
  type ChoiceInputs,
  type Judged,
  chooseCustodians,
  runnersUp,
} from "../core/choice.js";
import { REFRESH } from "../core/mandate.js";
import { type KeyPlan, defaultThreshold, expectSigners, positionOf, shareCount } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import type { Observation } from "../core/trust.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import type { CustodianClient } from "./custodian-client.js";
import { offeredCandidates } from "./candidates.js";
import type { KeyAccess, NewKey } from "./custody-keys.js";
import { releaseName } from "./deleted-keys.js";
import { otherSettings } from "./import/same-settings.js";
import {
  type KeySettings,
  type NamedKeySettings,
  type OfferedCustodian,
  custodianText,
  newKeyOf,
  parseTarget,
} from "./new-key.js";
import type { ReputationStore } from "./reputation-store.js";
import { expectUnweighted, weighed } from "./weighing.js";
import { learnKeys } from "./restoring/learning.js";

/** Number of candidates that are queried concurrently. */
const AT_ONCE = 16;
/** Size of the download that measures a candidate's bandwidth. */
const SAMPLE_BYTES = 65_536;
/** Total initial trust weight of each of two groups: candidates with a stake, and attested candidates. */
const GROUP_WEIGHT = 1_000_000;

/**
 * Calls `deal` to create a key with the custodians named in the settings, or with the best candidates. If an
 * automatically chosen custodian is silent or cheats, retries with the next candidate. The caller must hold the
 * folder's lock.
 * @throws SwarmkeepError `no-candidates`, `custodians-few`, and errors from `learnKeys`, `newKeyOf`, `deal` and the
 *   ledger
 */
export async function withCustodians(
  access: KeyAccess,
  name: string,
  settings: KeySettings,
  deal: (key: NewKey) => Promise<KeyRecord>,
): Promise<KeyRecord> {
  await releaseName(access, name);
  const { custodians, candidates = [] } = settings;
  const named = typeof custodians === "number" ? [] : custodians.map(parseTarget);
  await learnKeys(access, { name, custodians: [...named, ...candidates], isLocked: true });
  const failed = new Map<string, string>();
  for (;;) {
    const key = await newKeyFor(access, name, settings, failed);
    try {
      return await deal(key);
    } catch (error) {
      if (typeof settings.custodians !== "number" || !(error instanceof SwarmkeepError)) throw error;
      const isSilent = error.code === "custody-silent";
      const named = [isSilent ? error.details["custodians"] : error.details["custodian"]].flat();
      const culprits = key.custodians.filter(
        ({ pin, endpoint }) => named.includes(endpoint) && !failed.has(bytesToHex(pin)),
      );
      if (culprits.length === 0) throw error;
      for (const { pin } of culprits) {
        failed.set(bytesToHex(pin), `it was replaced while shares were dealt: ${error.message}`);
        access.custodians.trust?.note(pin, { kind: isSilent ? "failed" : "wrong" });
      }
    }
  }
}

/**
 * Resolves the settings into a key description with concrete custodians.
 * @param failed candidates to exclude: the reason, by pin
 */
export async function newKeyFor(
  access: KeyAccess,
  name: string,
  settings: KeySettings,
  failed: ReadonlyMap<string, string> = new Map(),
): Promise<NewKey> {
  const { custodians, shares } = settings;
  const { record, pending } = (await access.folder.find(name)) ?? {};
  if (record !== undefined) expectSameCounts(name, record.plan, settings);
  const named =
    typeof custodians === "number" ? await choose(access, name, custodians, settings, failed) : { custodians };
  const key = newKeyOf({ ...settings, ...named }, access.folder.identity.pin);
  if (shares === undefined) return key;
  expectUnweighted(key.custodians);
  if (record !== undefined) {
    const sharesOf = (pin: Uint8Array): number =>
      record.plan.custodians[positionOf(record.plan, pin) ?? -1]?.shares ?? 1;
    return { ...key, custodians: key.custodians.map((one) => ({ ...one, shares: sharesOf(one.pin) })) };
  }
  const begun = pending === undefined ? [] : [pending.record.plan];
  return { ...key, custodians: await weighed(access, name, { ...key, shares, begun }) };
}

/**
 * Checks that a repeated import asks for as many custodians and shares as the existing key has, since it keeps that
 * key's custodians.
 * @throws SwarmkeepError `key-exists`
 */
function expectSameCounts(name: string, plan: KeyPlan, { custodians, shares }: KeySettings): void {
  const count = typeof custodians === "number" ? custodians : undefined;
  const options = [
    ...(count === undefined || count === plan.custodians.length ? [] : ["--custodians"]),
    ...([undefined, shareCount(plan)].includes(shares ?? count) ? [] : ["--shares"]),
  ];
  if (options.length > 0) throw otherSettings(name, options);
}

/**
 * Ranks all candidates, best first, without choosing any. Usable candidates therefore get the verdict `behind`, which
 * means usable but not chosen.
 * @throws SwarmkeepError `no-candidates`, and ledger errors
 */
export async function judgeCandidates(
  access: KeyAccess,
  { candidates, policies = [] }: Pick<KeySettings, "candidates" | "policies">,
): Promise<readonly Judged[]> {
  const trust = access.custodians.trust as ReputationStore;
  const surveyed = await survey(access.custodians, trust, candidates ?? (await onLedger(access, policies)));
  const inputs = { count: 0, threshold: 0, candidates: surveyed, trust: await trust.inputs() };
  return chooseCustodians(inputs).candidates;
}

/**
 * Chooses custodians, standby custodians and the refresh interval, and saves the inputs of the choice before returning.
 */
async function choose(
  access: KeyAccess,
  name: string,
  count: number,
  settings: Pick<KeySettings, "kind" | "shares" | "threshold" | "candidates" | "policies" | "standby" | "refresh">,
  failed: ReadonlyMap<string, string>,
): Promise<NamedKeySettings> {
  const { folder } = access;
  const { shares = count, kind = "ed25519", threshold = defaultThreshold(kind, shares), policies = [] } = settings;
  expectSigners({ kind, threshold }, shares);
  const { refresh = REFRESH.standard } = settings;
  const asIn = ({ custodians, mandate }: KeyPlan): NamedKeySettings => ({
    custodians: custodians.map(custodianText),
    standby: settings.standby ?? (mandate?.standby ?? []).map(custodianText),
    refresh,
  });
  const { record, pending } = (await folder.find(name)) ?? {};
  // The key exists: a repeated import only tests it again. In any other case `createKey` rejects the name.
  if (record !== undefined) return asIn(record.plan);
  // If all custodians stored their shares before a creation was interrupted, resume with the same custodians.
  const begun = pending?.receipts === undefined ? undefined : pending.record.plan;
  if (begun?.custodians.length === count && begun.threshold === threshold) return asIn(begun);

  const trust = access.custodians.trust as ReputationStore;
  const reserved = new Set(settings.standby?.map((text) => bytesToHex(parseTarget(text).pin)));
  const offers = (settings.candidates ?? (await onLedger(access, policies))).filter(
    ({ pin }) => !reserved.has(bytesToHex(pin)),
  );
  const candidates = (await survey(access.custodians, trust, offers)).map((one) => ({
    ...one,
    problem: failed.get(one.pin) ?? one.problem,
  }));
  const inputs: ChoiceInputs = {
    count,
    ...(shares > count && { shares }),
    threshold,
    candidates,
    trust: await trust.inputs(),
  };
  const choice = chooseCustodians(inputs);
  const chosen = choice.candidates.filter(({ verdict }) => verdict === "chosen");
  if (chosen.length < count) throw tooFew(choice, chosen.length, count);
  await folder.writeChoice(name, inputs);
  const byPin = new Map(offers.map((offer) => [bytesToHex(offer.pin), offer]));
  const textOf = ({ pin }: Judged): string => custodianText(byPin.get(pin) as OfferedCustodian);
  return { custodians: chosen.map(textOf), standby: settings.standby ?? runnersUp(choice).map(textOf), refresh };
}

async function onLedger({ folder }: KeyAccess, policies: readonly Uint8Array[]): Promise<readonly OfferedCustodian[]> {
  if (folder.ledger !== undefined) return offeredCandidates(folder.ledger.mesh, folder.identity.pin, policies);
  throw new SwarmkeepError("this client has no mesh on which custodians could offer themselves", {
    kind: "usage",
    code: "no-candidates",
    advice: "Run `swarmkeep keys init --mesh mesh.json`, or name candidates in a file with --candidates.",
  });
}

/** Queries all candidates, and records their reports, latency and bandwidth in the reputation store. */
async function survey(
  client: CustodianClient,
  trust: ReputationStore,
  offers: readonly OfferedCustodian[],
): Promise<readonly Candidate[]> {
  const reports = new Map<string, readonly Observation[]>();
  const attested = new Set<string>();
  const candidates = await inParallel(offers, AT_ONCE, async (offer): Promise<Candidate> => {
    const pin = bytesToHex(offer.pin);
    const { endpoint, operator } = offer;
    const known = { pin, endpoint, operator };
    try {
      const nowSeconds = seconds(systemClock);
      const { beacon: encoded, isCustomer } = await client.beacon(offer);
      const beacon = decodeBeacon(encoded, offer.pin, { signatures: nativeSignatures, nowSeconds });
      const measured = await measure(client, trust, offer, beacon.number);
      reports.set(pin, beacon.observations);
      if (beacon.attestation !== null && offer.isAttestedBy?.(beacon.attestation, nowSeconds)) attested.add(pin);
      const { version, load, region } = beacon;
      const problem = isCustomer ? undefined : "it does not accept this client as a customer";
      return { ...known, version, load, region: region === "" ? undefined : region, ...measured, problem };
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      return { ...known, problem: error.message };
    }
  });
  // Seeds are the initial trust weights of staked or attested candidates. A list from a file has no stakes, so keep the
  // stored seeds if there are no new ones.
  const seeds = seedsOf(offers, attested);
  await trust.learn(seeds.size === 0 ? { reports } : { reports, seeds });
  return candidates;
}

/**
 * Measures latency and bandwidth over the connection that an earlier request opened.
 * @param number sequence number of the first beacon. Later beacons must have higher numbers, which prevents replays.
 */
async function measure(
  client: CustodianClient,
  trust: ReputationStore,
  { pin, endpoint }: OfferedCustodian,
  number: number,
): Promise<{ readonly latency: number; readonly bandwidth: number }> {
  let after = number;
  const timed = async (padding: number): Promise<number> => {
    const start = performance.now();
    const { beacon } = await client.beacon({ pin, endpoint }, padding);
    const milliseconds = performance.now() - start;
    after = decodeBeacon(beacon, pin, { signatures: nativeSignatures, nowSeconds: seconds(systemClock), after }).number;
    return milliseconds;
  };
  const latency = await timed(0);
  const transfer = Math.max(1, (await timed(SAMPLE_BYTES)) - latency);
  const bandwidth = Math.round((1_000 * SAMPLE_BYTES) / transfer);
  trust.note(pin, { kind: "correct", milliseconds: latency });
  trust.noteBandwidth(pin, bandwidth);
  return { latency: Math.round(latency), bandwidth };
}

/**
 * Computes initial trust weights. Staked candidates split one `GROUP_WEIGHT` in proportion to their stakes, and
 * attested candidates split another equally.
 */
function seedsOf(offers: readonly OfferedCustodian[], attested: ReadonlySet<string>): ReadonlyMap<string, number> {
  const total = offers.reduce((sum, { stake = 0n }) => sum + stake, 0n);
  const seeds = new Map<string, number>();
  for (const { pin: key, stake = 0n } of offers) {
    const pin = bytesToHex(key);
    const byStake = total === 0n ? 0 : Number((BigInt(GROUP_WEIGHT) * stake) / total);
    const weight = byStake + (attested.has(pin) ? Math.round(GROUP_WEIGHT / attested.size) : 0);
    if (weight > 0) seeds.set(pin, weight);
  }
  return seeds;
}

function tooFew({ candidates }: Choice, found: number, count: number): SwarmkeepError {
  const others = candidates.filter(({ verdict }) => verdict !== "chosen");
  const reasons = others.slice(0, 3).map((one) => `${one.endpoint}: ${exclusion(one)}`);
  const more = others.length > reasons.length ? `; and ${others.length - reasons.length} more` : "";
  return new SwarmkeepError(
    `${found} of ${count} custodians were found among ${candidates.length} candidates${reasons.length === 0 ? "" : ` (${reasons.join("; ")}${more})`}`,
    {
      kind: "refused",
      code: "custodians-few",
      advice:
        "Ask the operators of custodians to serve this client (`--customer` of `custodian init` or `validator init`), or name other candidates.",
      details: { found, count, candidates: candidates.length },
    },
  );
}

/** Why a candidate cannot be chosen. */
export function exclusion({ verdict, problem, trust, bandwidth = 0 }: Judged): string {
  if (verdict === "distrusted") return `its trust is ${trust.score}`;
  if (verdict === "slow") return `it sends only ${bandwidth} bytes a second`;
  return problem ?? "others were better";
}
