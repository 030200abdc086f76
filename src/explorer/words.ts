/**
 * Descriptions of calls and events, one sentence for each. Unknown ones are described by their names and arguments, so
 * that nothing is hidden.
 */
import { readHex } from "../base/encoding/hex.js";
import { isJsonObject } from "../base/statements/json.js";
import { isLasting } from "../base/statements/grant-term.js";
import { isOfHosts, nameSpaceOfScope, shownSpace } from "../ca/core/names/name-grants.js";
import { isJoint } from "../shards/core/joint/settings.js";
import type { Args, Json } from "./json.js";
import { type Entry, bitsOf, entriesOf, runsOf } from "./entries.js";
import { words } from "./purposes.js";
import { type Part, type Sentence, link, say } from "./sentence.js";
import { solidityName } from "./solidity-names.js";
import { isNobody, span } from "./wording.js";

type Tell = (args: Args) => Part[];

const REASONS: Readonly<Record<string, string>> = {
  0: "unspecified",
  1: "key compromise",
  3: "affiliation changed",
  4: "superseded",
  5: "cessation of operation",
  9: "privilege withdrawn",
  10: "attestation failed",
};
const OFFENCES = [
  "an invalid dealing",
  "a complaint about a valid share",
  "a missing dealing",
  "two contradicting votes",
];
const PHASES = ["none", "accept", "deal", "complain", "acknowledge", "active", "abandoned"];
const CEREMONIES = ["key generation", "resharing", "re-key"] as const;
const DEFECTS = ["G1", "Ed25519"];
const RUNS = 6;

export function text(value: Json | undefined): string {
  return typeof value === "string" ? value : value === undefined || value === null ? "" : JSON.stringify(value);
}

export function reasonName(reason: Json | undefined): string {
  return REASONS[text(reason)] ?? `reason ${text(reason)}`;
}

export function offenceName(offence: Json | undefined): string {
  return OFFENCES[Number(offence)] ?? `offence ${text(offence)}`;
}

export function phaseName(phase: Json | undefined): string {
  return PHASES[Number(phase)] ?? `phase ${text(phase)}`;
}

export function ceremonyKind(kind: Json | undefined): (typeof CEREMONIES)[number] {
  return CEREMONIES[Number(kind)] ?? "resharing";
}

/** Formats wei as ether without trailing zeros. */
export function ether(wei: Json | bigint | undefined): string {
  const value = BigInt(typeof wei === "bigint" ? wei : text(wei) || "0");
  const fraction = (value % 10n ** 18n).toString().padStart(18, "0").slice(0, 6).replace(/0+$/, "");
  return `${value / 10n ** 18n}${fraction === "" ? "" : `.${fraction}`} ETH`;
}

/** Formats seconds since 1970. */
export function utc(seconds: Json | undefined): string {
  const value = Number(seconds);
  return Number.isSafeInteger(value) && value < 8e12
    ? `${new Date(1000 * value).toISOString().slice(0, 19).replace("T", " ")} UTC`
    : text(seconds);
}

/** Formats "1 device", "1,000,000 devices". */
const counted = (value: Json | undefined, what: string): string =>
  `${BigInt(text(value) || "0").toLocaleString("en-GB")} ${what}${text(value) === "1" ? "" : "s"}`;
const validator = (args: Args, name = "account"): Part => link("validator", text(args[name]));
const ceremony = (args: Args): Part[] => {
  const attempt = args["attempt"] === undefined ? "" : `, attempt ${text(args["attempt"])}`;
  return [link("ceremony", text(args["ceremony"]), `ceremony ${text(args["ceremony"])}`), attempt];
};
const fleet = (args: Args): Part => link("fleet", text(args["fleetId"]), `fleet ${text(args["fleetId"])}`);
const epoch = (args: Args): Part => link("epoch", text(args["epoch"]), `epoch ${text(args["epoch"])}`);
/**
 * Formats "version 2 of the shards of device 7 of fleet 1". Pass `terms` if the version number is in that struct
 * instead of in `args`.
 */
const shards = (args: Args, terms?: Json): Part[] => {
  const subject = text(args["subject"]);
  const version = text((terms as Args | undefined)?.["version"] ?? args["version"]);
  const place = `${text(args["fleetId"])}/${subject}/${version}`;
  const whose =
    subject === "0" ? [] : [link("device", String(BigInt(subject) - 1n), `device ${BigInt(subject) - 1n}`), " of "];
  return [link("shards", place, `version ${version}`), " of the shards of ", ...whose, fleet(args)];
};
/** Whether the `holders` of a call or an event are the settings of joint shards. */
export const hasJointSettings = (args: Args): boolean =>
  isJoint(readHex(text(args["holders"]).slice(0, "0x00".length)) ?? new Uint8Array());
const sharing = (args: Args, terms: Args): string => {
  if (hasJointSettings(args))
    return `the committee generates them jointly, for a new key every ${span(Number(terms["rotationSeconds"]))}`;
  const [threshold, all, replicas] = [text(terms["threshold"]), text(terms["shards"]), text(terms["replicas"])];
  const rebuilt = terms["scheme"] === "2" ? `any ${threshold} of ${all} shards` : `all ${all} segments`;
  return `${rebuilt} rebuild a key, and ${replicas === "1" ? "one holder keeps" : `${replicas} holders keep`} each`;
};
/** Links to the device that a call identifies by its `index` argument. */
const deviceIn = (args: Args): Part => link("device", text(args["index"]), `device ${text(args["index"])}`);
const fleetIn = (args: Args): Part => fleet((args["batch"] ?? {}) as Args);
const subjectOfDevice = (args: Args): Args => ({
  fleetId: ((args["batch"] ?? {}) as Args)["fleetId"] ?? "",
  subject: String(BigInt(text(args["index"]) || "0") + 1n),
});
const grant = (args: Args): Part => link("grant", text(args["grantId"]), `grant ${text(args["grantId"])}`);

/** Formats "devices 3, 7 and 10 to 12". */
export function devices(entries: Json | undefined): Part[] {
  const list = [...entriesOf(text(entries))];
  const count = list.reduce((sum, { mask }) => sum + bitsOf(mask), 0);
  return devicesIn(list, { count, most: RUNS, isCut: text(entries).includes("…") });
}

/**
 * Describes the devices in changed words of the revocation list, such as "devices 3, 7 and 10 to 12".
 * @param most maximum number of ranges that are named; `count` is the number of all devices
 */
export function devicesIn(
  list: readonly Entry[],
  { count, most, isCut = false }: { readonly count: number; readonly most: number; readonly isCut?: boolean },
): Part[] {
  const runs: (readonly [number, number])[] = [];
  for (const entry of list) if (runs.length < most) runs.push(...runsOf(entry, most - runs.length));
  const shown = runs.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  const parts = runs.flatMap(([first, last], i): Part[] => [
    i === 0 ? "" : ", ",
    link("device", String(first)),
    ...(last === first ? [] : [" to ", link("device", String(last))]),
  ]);
  const more = isCut ? " and more" : count > shown ? ` and ${count - shown} more` : "";
  return [count === 1 ? "device " : "devices ", ...parts.filter((part) => part !== ""), more];
}

const seats = (bitmap: Json | undefined): string => {
  let bits = BigInt(text(bitmap) || "0");
  const list: number[] = [];
  for (let seat = 0; bits > 0n && seat < 64; seat++, bits >>= 1n) if ((bits & 1n) === 1n) list.push(seat);
  return list.length === 0 ? "none" : list.join(", ");
};

/**
 * Splits a grant's scopes into device scopes and the name spaces (such as domains and IP ranges) that the remaining
 * scopes encode.
 */
export function splitScopes(scopes: readonly string[]): { deviceScopes: string[]; names: string[] } {
  return {
    deviceScopes: scopes.filter((scope) => nameSpaceOfScope(scope) === undefined),
    names: scopes.flatMap((scope) => nameSpaceOfScope(scope) ?? []),
  };
}

function rights(args: Args): string {
  const { deviceScopes, names } = splitScopes(Array.isArray(args["scopes"]) ? args["scopes"].map(text) : []);
  const register = `register ${counted(args["indexes"], "device")} within ${deviceScopes.join(", ")}`;
  const hosts = names.filter(isOfHosts);
  const others = names.filter((space) => !isOfHosts(space)).map(shownSpace);
  const given = [...(hosts.length === 0 ? [] : [`names within ${hosts.join(", ")}`]), ...others];
  const name = `give its devices ${given.join(" and ")}`;
  return names.length === 0 ? register : deviceScopes.length === 0 ? name : `${register}, and ${name}`;
}

/**
 * Whether a revocation or hold was copied from the previous contracts during a move
 * (contracts/interfaces/IRevocationList.sol).
 */
export function isCopy(args: Args): boolean {
  return /^0x0{64}$/.test(text(args["digest"])) || args["fleetId"] === "0";
}

const present = (value: Json | undefined): number =>
  Array.isArray(value) ? value.filter((account) => !isNobody(text(account as Json))).length : 0;

const EVENTS: Readonly<Record<string, Tell>> = {
  GenesisAccepted: () => say`The mesh started: its genesis document, signed by the root CA, was accepted`,
  KeysCertified: (args) => say`The root CA certified the group keys of generation ${text(args["generation"])}`,
  RootRenewed: () => say`The root CA renewed its certificate`,
  RootReplacementRequested: (args) =>
    say`The committee agreed that a spare key becomes root key ${text(args["number"])} after the waiting time`,
  RootReplacementCancelled: () => say`The committee cancelled the replacement of the root`,
  RootReplaced: (args) => say`The root was replaced by key ${text(args["number"])}`,
  RekeyStarted: (args) =>
    say`The committee in office started to generate the group keys of generation ${text(args["generation"])}, in ${ceremony(args)}`,
  RecoveryStarted: (args) =>
    say`The members appointed by the root CA started to generate the group keys of generation ${text(args["generation"])}, in ${ceremony(args)}`,
  RecoveryRequested: (args) =>
    say`The root CA requested new group keys to replace those of generation ${text(args["generation"])}, which are ${args["isCompromised"] === true ? "compromised" : "lost"}`,
  RecoveryCancelled: (args) =>
    say`The committee refused the root CA's request ${text(args["number"])} for new group keys`,
  CompromiseDeclared: (args) => say`${validator(args)} declared that the group keys are compromised`,
  RecoveryBegun: (args) => say`The members of the root CA's request ${text(args["number"])} were admitted`,
  KeysDisabled: (args) =>
    say`The group keys of generation ${text(args["generation"])} are disabled: the contracts accept none of their decisions`,
  WitnessRecorded: (args) =>
    say`The committee of ${epoch(args)} may declare the group keys compromised until ${utc(args["until"])}, even after its term`,
  Dissolved: (args) =>
    say`The root CA and the committee dissolved the mesh, with ${link("address", text(args["beneficiary"]))} as its beneficiary`,
  KeysSucceeded: (args) =>
    say`The group keys of generation ${text(args["generation"])} replaced the previous ones, which signed them`,
  SuccessorNamed: (args) =>
    say`The committee named a successor of the mesh: anchor ${text(args["anchor"])} on chain ${text(args["chainId"])}`,
  OfficeTaken: (args) =>
    say`A committee of ${present(args["committee"])} took office for ${epoch(args)}, with the keys of generation ${text(args["generation"])}`,
  ProbationBegan: (args) =>
    say`The committee of ${epoch(args)} is on probation until it has made head ${text(args["head"])}; office may return to the previous committee from ${utc(args["until"])} on`,
  ValidatorAdmitted: (args) => say`${validator(args)} was admitted as a validator`,
  ValidatorRemoved: (args) => say`${validator(args)} was removed: its operator may have another validator`,
  ValidatorReinstated: (args) => say`${validator(args)} is a candidate again, because a recovery names it`,
  ValidatorRegistered: (args) =>
    say`${validator(args)} registered as a validator at ${text(args["endpoint"])} with a stake of ${ether(args["stake"])}`,
  ValidatorUpdated: (args) =>
    say`${validator(args)} changed its address: ${text(args["endpoint"])}, ${text(args["scope"])}`,
  StakeAdded: (args) =>
    say`${validator(args)} staked another ${ether(args["amount"])}, ${ether(args["stake"])} in total`,
  ExitStarted: (args) =>
    String(args["withdrawable"]) === "0"
      ? say`${validator(args)} is leaving: its stake is bound while it has a seat`
      : say`${validator(args)} is leaving: its stake can be withdrawn from ${utc(args["withdrawable"])} on`,
  StakeWithdrawn: (args) => say`${validator(args)} withdrew ${ether(args["amount"])} and left`,
  Slashed: (args) =>
    say`${validator(args)} was slashed by ${ether(args["amount"])} for ${offenceName(args["offence"])}; its stake is now ${ether(args["stake"])}`,
  CeremonyStarted: (args) =>
    say`${ceremony(args)} started: ${ceremonyKind(args["kind"])} among ${text(args["seats"])} seats, of which ${text(args["threshold"])} are needed for a signature`,
  Invited: (args) =>
    say`${present(args["accounts"])} validators were invited to ${ceremony(args)}, until ${utc(args["deadline"])}`,
  Accepted: (args) => say`${validator(args)} accepted its seat in ${ceremony(args)}`,
  Seated: (args) =>
    say`${present(args["accounts"])} validators have their seats in ${ceremony(args)}; dealing lasts until ${utc(args["deadline"])}`,
  Dealt: (args) => say`Seat ${text(args["dealer"])} dealt its shares in ${ceremony(args)}`,
  Dealings: (args) =>
    say`Dealing ended in ${ceremony(args)}, by seats ${seats(args["dealt"])}; complaints until ${utc(args["deadline"])}`,
  ComplaintUpheld: (args) =>
    say`Seat ${text(args["receiver"])} complained about seat ${text(args["dealer"])} in ${ceremony(args)}: the ${DEFECTS[Number(args["defect"])] ?? ""} share is invalid`,
  ComplaintRefuted: (args) =>
    say`Seat ${text(args["receiver"])} complained about seat ${text(args["dealer"])} in ${ceremony(args)}, but the share is valid`,
  CommitmentMalformed: (args) =>
    say`The dealing of seat ${text(args["dealer"])} in ${ceremony(args)} cannot be decoded`,
  Closed: (args) =>
    say`Complaints ended in ${ceremony(args)}: the dealings of seats ${seats(args["counted"])} are counted; acknowledgements until ${utc(args["deadline"])}`,
  Acknowledged: (args) => say`Seat ${text(args["receiver"])} holds its new shares in ${ceremony(args)}`,
  AttemptFailed: (args) => say`${ceremony(args)} failed in the phase ${phaseName(args["phase"])}`,
  Activated: (args) =>
    say`${ceremony(args)} succeeded: epoch ${text(args["epoch"])} of generation ${text(args["generation"])} holds the keys`,
  GrantGiven: (args) =>
    say`${link("address", text(args["registrar"]))} may ${rights(args)} until ${isLasting(Number(args["expiry"])) ? "the root ends" : utc(args["expiry"])} (${grant(args)})`,
  GrantCancelled: (args) =>
    say`The committee cancelled ${grant(args)}: ${link("address", text(args["registrar"]))} no longer manages its fleets`,
  FleetOffered: (args) =>
    BigInt(text(args["registrar"]) || "0") === 0n
      ? say`The offer of ${fleet(args)} was withdrawn`
      : say`${fleet(args)} was offered to ${link("address", text(args["registrar"]))}`,
  FleetTransferred: (args) =>
    say`${fleet(args)} is now under ${grant(args)}, and ${link("address", text(args["registrar"]))} manages it`,
  CandidateTaken: (args) =>
    say`${link("device", text(args["index"]))} may become a candidate for the committee; ${text(args["left"])} more of ${grant(args)} may`,
  FleetRegistered: (args) => say`${fleet(args)} was registered under ${grant(args)}`,
  BatchAppended: (args) =>
    say`${counted(args["count"], "device")} joined ${fleet(args)}: ${link("device", text(args["base"]))} to ${link("device", String(Number(args["base"]) + Number(args["count"]) - 1))}`,
  Revoked: (args) =>
    isCopy(args)
      ? say`After the move of the mesh, the new contracts list ${devices(args["entries"])} as revoked`
      : say`Permanent revocation of ${devices(args["entries"])}, reason: ${reasonName(args["reason"])}`,
  Held: (args) =>
    isCopy(args)
      ? say`After the move of the mesh, the new contracts list ${devices(args["entries"])} as held`
      : say`The registrar of ${fleet(args)} holds ${devices(args["entries"])}`,
  Released: (args) => say`The registrar of ${fleet(args)} released ${devices(args["entries"])}`,
  HeadPosted: (args) => say`Head ${text(args["number"])} of the revocation list was posted`,
  WeightChanged: (args) => say`${validator(args)} weighs ${text(args["weight"])} in the next draw`,
  Frozen: (args) =>
    say`The weights of ${text(args["candidates"])} candidates are locked for the draw of ${epoch(args)} with ${text(args["seats"])} seats`,
  BeaconPosted: (args) => say`The beacon of ${epoch(args)} is known: it draws the committee`,
  HandoverRequested: (args) => say`The committee of ${epoch(args)} decided to hand over early`,
  WeighingPaused: (args) =>
    say`The draw that ends ${epoch(args)} waits for the weights from candidate ${text(args["next"])} on`,
  CommitteeResized: (args) => say`Committees have ${text(args["seats"])} seats from the next draw on`,
  RoundOpened: (args) =>
    say`The committee of ${epoch(args)} started to report its measurements of ${text(args["sampled"])} candidates: commitments until ${utc(args["commitDeadline"])}, reports until ${utc(args["revealDeadline"])}`,
  ReportCommitted: (args) => say`Seat ${text(args["seat"])} committed to its report on ${epoch(args)}`,
  ReportRevealed: (args) => say`Seat ${text(args["seat"])} revealed its report on ${epoch(args)}`,
  RoundSettled: (args) =>
    args["isMeasured"] === true
      ? say`Quality and participation of ${epoch(args)} are known, by the reports of seats ${seats(args["reports"])}`
      : say`The measurement of ${epoch(args)} failed: there are reports only from seats ${seats(args["reports"])}`,
  Credited: (args) =>
    say`${validator(args)} was credited with a participation of ${text(args["participated"])} of 15 in ${epoch(args)}; its reputation is ${text(args["score"])}`,
  ScoresReset: () => say`After the move of the mesh, every reputation that is not copied is neutral`,
  ScoreAdopted: (args) => say`${validator(args)} keeps its reputation of ${text(args["score"])} after the move`,
  PoolClosed: (args) =>
    say`${link("address", text(args["heir"]))} may claim the rest of the reward pool, ${ether(args["amount"])}`,
  PaidIn: (args) =>
    say`${link("address", text(args["payer"]))} paid ${ether(args["amount"])} into the reward pool for ${grant(args)}`,
  Earned: (args) => say`${validator(args)} earned ${ether(args["amount"])} in ${epoch(args)}`,
  Claimed: (args) => say`${validator(args)} claimed its rewards, ${ether(args["amount"])}`,
  OfficeReverted: (args) =>
    say`The committee of epoch ${text(args["failed"])} did not make the required head in time: office returned to the previous committee`,
  Jailed: (args) => say`${validator(args)} is jailed, and cannot be drawn before ${utc(args["until"])}`,
  Unjailed: (args) => say`${validator(args)} may be drawn again`,
  ReporterPaid: (args) =>
    say`${link("address", text(args["reporter"]))} was paid ${ether(args["amount"])} for its report`,
  CheckpointPosted: (args) => say`Checkpoint ${text(args["number"])} was posted`,
  MapRotated: (args) => {
    const terms = (args["terms"] ?? {}) as Args;
    return say`${shards(args, terms)} was published for the time from ${utc(terms["validFrom"])} until ${utc(terms["validUntil"])}: ${sharing(args, terms)}`;
  },
  MapShortened: (args) =>
    say`${shards(args)} was shortened: it ends at ${utc(args["validUntil"])}, with a grace period of ${text(args["graceSeconds"])} s`,
  MapInvalidated: (args) => say`${shards(args)} was invalidated, and its shards are no longer available`,
  HoldersReplaced: (args) =>
    say`${shards(args)} has other ${hasJointSettings(args) ? "joint settings, which count only if they match its root" : "holders"}`,
  ScopeLimited: (args) =>
    say`Devices of ${fleet(args)} certified within ${text(args["scope"])} are excluded from earlier versions of the shards from ${utc(args["until"])} on`,
  DeviceLimited: (args) =>
    say`${deviceIn(args)} of ${fleet(args)} is excluded from earlier versions of the shards from ${utc(args["until"])} on`,
  HolderAdded: (args) => say`${deviceIn(args)} offers to keep shards of ${fleet(args)}, at ${text(args["endpoint"])}`,
  RecordsChanged: (args) => say`A customer's keys in custody changed: update ${text(args["version"])}`,
  RecordsAppended: (args) =>
    say`Batch ${text(args["number"])} of the attestation log has ${counted(args["records"], "record")}`,
  PolicyChanged: (args) =>
    args["policy"] === "0x"
      ? say`Devices of ${fleet(args)} need not attest any longer`
      : say`The registrar of ${fleet(args)} set its appraisal policy: version ${text(args["version"])}`,
  AttestationHeld: (args) => say`A failed or missing attestation put ${devices(args["entries"])} on hold`,
  AttestationReleased: (args) => say`The hold for attestation ended for ${devices(args["entries"])}`,
  ValidatorFleetChanged: (args) =>
    text(args["fleetId"]) === "0"
      ? say`Validators need not be attested any longer`
      : say`Validators have to be attested gateways of ${fleet(args)}`,
  CandidateConfirmed: (args) => say`${deviceIn(args)} was confirmed as an attested candidate`,
  AttestationsFollowed: (args) =>
    isNobody(text(args["log"]))
      ? say`Draws no longer follow an attestation log`
      : say`Draws follow the decision whether validators have to be attested`,
  HolderRemoved: (args) => say`${deviceIn(args)} no longer offers to keep shards of ${fleet(args)}`,
};

/** Descriptions of contract calls, displayed after the sender's address. */
const CALLS: Readonly<Record<string, Tell>> = {
  submitGenesis: () => say`submitted the genesis document`,
  certifyKeys: (args) =>
    say`published the root CA's certificate for the keys of generation ${text(args["generation"])}`,
  renewRoot: () => say`published a renewed certificate of the root CA`,
  replaceRoot: () => say`submitted the signatures that replace the root`,
  completeRootReplacement: () => say`put the spare key of the root in force`,
  cancelRootReplacement: () => say`submitted the committee's statement that cancels the replacement of the root`,
  permitCopy: () => say`bound the new contracts to the present naming of the successor`,
  renewNaming: () => say`submitted the committee's statement that renews the naming of the successor`,
  nameSuccessor: () => say`submitted the committee's statement with the successor of the mesh`,
  dissolve: () => say`submitted the signatures that dissolve the mesh`,
  adoptLate: () => say`confirmed changes that reached the former contracts just before the move`,
  admitDevice: (args) =>
    say`submitted the committee's admission of ${link("device", text(args["index"]))} as a candidate`,
  admit: (args) => say`submitted the committee's admission of ${validator(args)}`,
  register: () => say`registered as a validator`,
  update: () => say`changed its address`,
  addStake: () => say`added to its stake`,
  exit: () => say`started to leave`,
  withdraw: () => say`withdrew its stake`,
  remove: (args) => say`submitted the committee's removal of ${validator(args)}`,
  cancelGrant: (args) => say`submitted the committee's cancellation of ${grant(args)}`,
  transferFleet: (args) => say`submitted the committee's transfer of ${fleet(args)} to ${grant(args)}`,
  offerFleet: (args) => say`changed the offer of ${fleet(args)}`,
  takeFleet: (args) => say`put ${fleet(args)} under ${grant(args)}`,
  giveGrant: () => say`submitted a grant of the committee`,
  registerFleet: (args) => say`registered a fleet of ${counted(args["count"], "device")} under ${grant(args)}`,
  appendBatch: (args) => say`added ${counted(args["count"], "device")} to ${fleet(args)}`,
  revoke: (args) => say`submitted a revocation that the committee has signed, reason: ${reasonName(args["reason"])}`,
  hold: () => say`put devices on hold`,
  release: () => say`released devices from hold`,
  postHead: (args) => say`posted head ${number(args["head"])} of the revocation list`,
  postCheckpoint: (args) => say`posted checkpoint ${number(args["checkpoint"])}`,
  refresh: () => say`refreshed weights of candidates`,
  freeze: () => say`locked the weights for the next draw`,
  postBeacon: (args) => say`posted the beacon of ${epoch(args)}`,
  commitReport: (args) => say`committed to its report on ${epoch(args)}`,
  revealReport: (args) => say`revealed its report on ${epoch(args)}`,
  settle: (args) => say`settled the measurement of ${epoch(args)}`,
  credit: (args) => say`credited the members of ${epoch(args)} for their participation`,
  allot: (args) => say`allotted the rewards of ${epoch(args)}`,
  payIn: (args) => say`paid into the reward pool for ${grant(args)}`,
  claim: () => say`claimed its rewards`,
  requestHandover: (args) => say`submitted the decision to end ${epoch(args)} early`,
  resize: (args) => say`submitted the decision that committees have ${text(args["seats"])} seats`,
  revertOffice: () => say`returned office to the previous committee`,
  reportEquivocation: () => say`reported two contradicting votes of a member`,
  unjail: () => say`left jail`,
  startResharing: () => say`started the resharing to the drawn committee`,
  startKeyGeneration: () => say`started the key generation`,
  accept: (args) => say`accepted its seat in ${ceremony(args)}`,
  deal: (args) => say`dealt its shares as seat ${text(args["seat"])} in ${ceremony(args)}`,
  complain: (args) =>
    say`complained as seat ${text(args["receiver"])} about seat ${text(args["dealer"])} in ${ceremony(args)}`,
  malformed: (args) =>
    say`reported that the dealing of seat ${text(args["dealer"])} in ${ceremony(args)} cannot be decoded`,
  acknowledge: (args) => say`acknowledged its new shares as seat ${text(args["receiver"])} in ${ceremony(args)}`,
  activate: (args) => say`put the committee of ${ceremony(args)} into office`,
  advance: (args) => say`advanced ${ceremony(args)} to its next phase`,
  rotate: (args) => say`published ${shards({ ...args, subject: "0" }, args["map"])}`,
  rotateDevice: (args) => say`published ${shards(subjectOfDevice(args), args["map"])}`,
  rotateBySwarm: (args) => say`published ${shards(args, args["map"])} for the committee`,
  shorten: (args) => say`shortened ${shards(args)}, which now ends at ${utc(args["validUntil"])}`,
  invalidate: (args) => say`invalidated ${shards(args)}`,
  replaceHolders: (args) => say`set other holders of ${shards(args)}`,
  limitScope: (args) =>
    say`excluded devices of ${fleet(args)} within ${text(args["scope"])} from its shards from ${utc(args["until"])} on`,
  limitDevice: (args) =>
    say`excluded ${deviceIn(args)} of ${fleetIn(args)} from its shards from ${utc(args["until"])} on`,
  addHolder: (args) =>
    say`offered ${deviceIn(args)} as a holder of shards of ${fleetIn(args)}, at ${text(args["endpoint"])}`,
  changeRecords: () => say`submitted changed records of keys in custody, which the committee has signed`,
  append: (args) => say`submitted batch ${text(args["number"])} of attestation records, which the committee has signed`,
  changePolicy: (args) => say`changed the appraisal policy of ${fleet(args)}`,
  enforce: () => say`enforced the deadlines by which devices have to attest`,
  confirmCandidates: () => say`confirmed attested candidates for the draw`,
  requireAttestedValidators: () => say`submitted the committee's decision whether validators have to be attested`,
  undoStolenDecisions: () => say`restored the fleet of attested validators from before a theft of the group keys`,
  removeHolder: (args) => say`removed ${deviceIn(args)} as a holder of shards of ${fleetIn(args)}`,
};

function number(value: Json | undefined): string {
  return isJsonObject(value) ? text((value as Args)["number"]) : "";
}

function generic(name: string, args: Args): Part[] {
  const list = Object.entries(args)
    .filter(([, value]) => typeof value !== "object")
    .slice(0, 6)
    .map(([field, value]) => `${words(field)} ${text(value).slice(0, 24)}`);
  return [`${words(name)}${list.length === 0 ? "" : `: ${list.join(", ")}`}`];
}

export function eventInWords(name: string, args: Args): Sentence {
  const parts = EVENTS[name]?.(args) ?? generic(name, args);
  const [first, ...rest] = parts;
  if (first === undefined) return parts;
  if (typeof first === "string") return [capital(first), ...rest];
  return first.label === undefined ? parts : [{ ...first, label: capital(first.label) }, ...rest];
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Describes a call without its sender. */
export function callInWords(contract: string | null, method: string | null, args: Args, value: string): Sentence {
  if (contract === null)
    return method === null ? [value === "0" ? "sent a transaction" : `sent ${ether(value)}`] : [words(method)];
  const called = link("contract", contract, solidityName(contract));
  if (method === "(deployment)") return ["deployed the contract ", called];
  if (method === null) return ["called ", called, " with an unknown function"];
  return CALLS[method]?.(args) ?? ["called ", ...generic(method, args), " of ", called];
}
