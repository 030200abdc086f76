/**
 * Chooses the custodians of a new key among candidates: examines each, and applies the rules of `chooseCustodians`. The
 * inputs are kept, so that `keys explain` can replay the choice.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type Choice, type ChoiceInputs, type Judged, chooseCustodians, nextBest, runnersUp } from "../core/choice.js";
import { targetsOf } from "../core/address.js";
import { REFRESH, type Target, custodianText } from "../core/mandate.js";
import { type KeyPlan, defaultThreshold, expectSigners, positionOf, shareCount } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { surveyCandidates } from "./candidate-survey.js";
import { offeredCandidates } from "./candidates.js";
import type { KeyAccess, NewKey } from "./custody-keys.js";
import { releaseName } from "./deleted-keys.js";
import { withDevices, withVouchingDevices } from "./eligibility.js";
import { type Examination, type Examined } from "./examination.js";
import { otherSettings } from "./import/same-settings.js";
import { type KeySettings, type NamedKeySettings, type OfferedCustodian, newKeyOf, parseTarget } from "./new-key.js";
import type { ReputationStore } from "./reputation-store.js";
import { expectUnweighted, weighed } from "./weighing.js";
import { learnKeys } from "./restoring/learning.js";

/**
 * Calls `deal` to create a key with the custodians named in the settings, or with the best candidates. If an
 * automatically chosen custodian is silent or cheats, retries with the next candidate. The caller must hold the
 * folder's lock.
 * @throws SwarmkeepError `no-candidates`, `custodians-few`, and errors from `learnKeys`, `newKeyOf`,
 *   `withVouchingDevices`, `deal` and the ledger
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
  const { qualified = [], ...named }: Chosen =
    typeof custodians === "number" ? await choose(access, name, custodians, settings, failed) : { custodians };
  const key = await vouchedFor(
    access,
    newKeyOf({ ...settings, ...named }, access.folder.identity.pin),
    record,
    qualified,
  );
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

/** @param existing the key's record if an import is repeated, which gives out no shares */
async function vouchedFor(
  access: KeyAccess,
  key: NewKey,
  existing: KeyRecord | undefined,
  qualified: readonly Uint8Array[],
): Promise<NewKey> {
  if (key.onlyAttested === undefined) return key;
  if (existing === undefined) return withVouchingDevices(access, key, key.onlyAttested, qualified);
  return withDevices(key, (pin) => targetsOf(existing.plan).find((one) => equalBytes(one.pin, pin))?.device);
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

type Wanted = Pick<KeySettings, "candidates" | "policies" | "onlyAttested">;

/** `qualified` has the pins that meet the attestation requirement. A second check would let one abort every creation. */
type Chosen = NamedKeySettings & { readonly qualified?: readonly Uint8Array[] };

export interface Ranking {
  /** Best first. Usable candidates have the verdict `behind`, since none is chosen. */
  readonly candidates: readonly (Judged & { readonly examined: Examined })[];
  /** Why the candidates' machines were not looked up on the ledger. */
  readonly failure: Examination["failure"];
}

/**
 * Ranks all candidates without choosing any.
 * @throws SwarmkeepError `no-candidates`, and ledger errors
 */
export async function judgeCandidates(access: KeyAccess, wanted: Wanted): Promise<Ranking> {
  const offers = wanted.candidates ?? (await onLedger(access, wanted.policies ?? []));
  const { candidates, examination } = await surveyCandidates(access, offers, wanted.onlyAttested);
  const trust = await (access.custodians.trust as ReputationStore).inputs();
  const byPin = new Map(examination.custodians.map((one) => [bytesToHex(one.target.pin), one]));
  const ranked = chooseCustodians({ count: 0, threshold: 0, candidates, trust }).candidates;
  return {
    candidates: ranked.map((one) => ({ ...one, examined: byPin.get(one.pin) as Examined })),
    failure: examination.failure,
  };
}

/**
 * Chooses custodians, standby custodians and the refresh interval, and saves the inputs of the choice before returning.
 */
async function choose(
  access: KeyAccess,
  name: string,
  count: number,
  settings: Pick<KeySettings, "kind" | "shares" | "threshold" | "standby" | "refresh"> & Wanted,
  failed: ReadonlyMap<string, string>,
): Promise<Chosen> {
  const { folder } = access;
  const {
    shares = count,
    kind = "ed25519",
    threshold = defaultThreshold(kind, shares),
    policies = [],
    onlyAttested,
  } = settings;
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
  const surveyed = await surveyCandidates(access, offers, onlyAttested);
  // Without the ledger, a machine on hold could be chosen.
  if (surveyed.examination.failure !== undefined) throw surveyed.examination.failure;
  const candidates = surveyed.candidates.map((one) => ({ ...one, problem: failed.get(one.pin) ?? one.problem }));
  const inputs: ChoiceInputs = {
    count,
    ...(shares > count && { shares }),
    threshold,
    candidates,
    trust: await trust.inputs(),
  };
  const choice = chooseCustodians(inputs);
  const chosen = choice.candidates.filter(({ verdict }) => verdict === "chosen");
  if (chosen.length < count) throw tooFew(choice, chosen.length, count, onlyAttested !== undefined);
  await folder.writeChoice(name, inputs);
  const byPin = new Map(surveyed.examination.custodians.map((one) => [bytesToHex(one.target.pin), one]));
  const targetOf = ({ pin }: Judged): Target => {
    const { target, attestation } = byPin.get(pin) as Examined;
    return onlyAttested === undefined ? target : { ...target, device: attestation.device as number };
  };
  const custodians = chosen.map(targetOf);
  const standby = (onlyAttested === undefined ? runnersUp(choice) : nextBest(choice)).map(targetOf);
  return {
    custodians: custodians.map(custodianText),
    standby: settings.standby ?? standby.map(custodianText),
    refresh,
    qualified: [...custodians, ...standby].map(({ pin }) => pin),
  };
}

async function onLedger({ folder }: KeyAccess, policies: readonly Uint8Array[]): Promise<readonly OfferedCustodian[]> {
  if (folder.ledger !== undefined) return offeredCandidates(folder.ledger.mesh, folder.identity.pin, policies);
  throw new SwarmkeepError("this client has no mesh on which custodians could offer themselves", {
    kind: "usage",
    code: "no-candidates",
    advice: "Run `swarmkeep keys init --mesh mesh.json`, or name candidates in a file with --candidates.",
  });
}

function tooFew({ candidates }: Choice, found: number, count: number, isAttested: boolean): SwarmkeepError {
  const others = candidates.filter(({ verdict }) => verdict !== "chosen");
  const reasons = others.slice(0, 3).map((one) => `${one.endpoint}: ${exclusion(one)}`);
  const more = others.length > reasons.length ? `; and ${others.length - reasons.length} more` : "";
  return new SwarmkeepError(
    `${found} of ${count} custodians were found among ${candidates.length} candidates${reasons.length === 0 ? "" : ` (${reasons.join("; ")}${more})`}`,
    {
      kind: "refused",
      code: "custodians-few",
      advice: isAttested
        ? "`swarmkeep keys custodians --only-attested FLEET:DIGEST` gives each candidate's reason. Name attested custodians with --custodian and --standby if they are not among the candidates."
        : "Ask the operators of custodians to serve this client (`--customer` of `custodian init` or `validator init`), or name other candidates.",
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
