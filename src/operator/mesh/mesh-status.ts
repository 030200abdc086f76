/** Current state of a mesh by its ledger and its validators' own reports, for information only: nothing is verified. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { ZeroAddress } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { newestCeremony } from "../../ledger/newest-ceremony.js";
import { describeRecovery, readOpenRecovery } from "../../ledger/open-recovery.js";
import { paysRewards } from "../../ledger/reward-projection.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { formatEther } from "../../base/statements/ether.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { quotedText } from "../../base/statements/text.js";
import { describeCondition } from "../../committee/core/condition.js";
import { meshDissolved } from "../../committee/core/disabled-keys.js";
import { describeNodes, expectVotes, marginOf } from "../../committee/core/margin.js";
import { OLDEST_PEER, membersOutdated, predates } from "../../committee/core/member-version.js";
import { keyStanding } from "../../committee/client/key-standing.js";
import { type MeshLedger, VALIDATOR_STATES, blockTime, rootNumber } from "../../committee/client/ledger.js";
import { operatorOf } from "./genesis.js";
import { type MeshParameters, PUBLIC_PARAMETERS } from "../../committee/client/parameters.js";
import { balanceOf, fundsOf, gasPriceOf, memberGas } from "../../committee/client/running-costs.js";
import {
  type Presence,
  askUntilReady,
  conditionBy,
  ledgerNodesOf,
  presenceOf,
  signingOf,
  namesIn,
} from "./signing-check.js";
import { describeWaitingRoot, pinOf, readRoots, waitingRoot } from "./root-state.js";
import { type FirstFailure, firstFailure, newestKnownHead } from "../../ca/core/time-left.js";
import type { Endings } from "./mesh-deadlines.js";
import { memberNamed } from "../../committee/core/operator-name.js";
import { agreedEnd } from "../../ca/core/served-end.js";

export const PHASES = ["none", "accept", "deal", "complain", "acknowledge", "active", "abandoned"] as const;

/** Ceremony numbers that are skipped in a move (`NUMBERS_SKIPPED` in contracts/CeremonyInvitations.sol). */
const SKIPPED_BY_MOVE = 10_000;

/**
 * Collects the data that `mesh status` shows.
 * @param names unverified names of operators, besides those that validators report
 * @param otherWork what the caller awaits too before it shows the result, so that the validators' replies are recent then
 */
export async function meshStatus(ledger: MeshLedger, names: readonly string[] = [], otherWork?: Promise<unknown>) {
  const { contracts, mesh, endpoint, addresses, places } = ledger;
  const { anchor, groupKeys, ceremony, registry, revocations, fleets } = contracts;
  const [time, start, parameters, office, running, candidates, head, checkpoint, counts, pool] = await Promise.all([
    blockTime(endpoint),
    anchor.start(),
    anchor.parameters(),
    groupKeys.office(),
    newestCeremony(ceremony),
    registry.candidates(),
    revocations.latestHead(),
    revocations.latestCheckpoint(),
    Promise.all([fleets.grantCount(), fleets.fleetCount(), fleets.nextIndex()]),
    Promise.all([contracts.rewards.unallotted(), contracts.rewards.totalOwed()]),
  ]);
  const [grants, fleetCount, nextIndex] = counts.map(Number) as [number, number, number];
  const certificateHash = office.generation === 0n ? undefined : await anchor.certificateHash(office.generation);
  const seats = quorumOf(Number(parameters.committeeSize));
  const entries = await Promise.all(
    candidates.map(async (account) => {
      const { state, stake, endpoint: address, scope, tlsPin, operator } = await registry.validator(account);
      return {
        account,
        operator,
        state: VALIDATOR_STATES[Number(state)] ?? "unknown",
        stake,
        endpoint: address,
        scope,
        tlsPin,
      };
    }),
  );
  const term = { committee: [...office.committee] };
  const expected = entries.filter(({ account, state }) => state === "active" || term.committee.includes(account));
  // Read nothing after the replies: they would grow old behind a slow ledger.
  const reading = Promise.all([
    keyStanding(ledger),
    gasPriceOf(endpoint),
    rootNumber(ledger).then(async (number) => (number === 0 ? mesh.rootFingerprint : pinOf(await readRoots(ledger)))),
    waitingRoot(ledger),
    readOpenRecovery(ledger),
    ledger.release(),
    Promise.all(entries.map(async (entry, rank) => ({ ...entry, ...(await figuresOf(ledger, entry.account, rank)) }))),
  ]);
  const replies = await askUntilReady(expected, term, Promise.all([reading, otherWork]));
  const [{ areStolen, beneficiary }, gasPrice, rootFingerprint, waiting, recovery, release, rated] = await reading;
  const reported = [...replies.values()].flatMap(namesIn);
  // The ledger has the hash of each name, so a false name is never looked up.
  const known = new Map([...names, ...reported].map((name) => [operatorOf(name), name]));
  const [signing, ledgerNodes] = [signingOf(replies.values(), term), ledgerNodesOf(replies, term)];
  // Infer how often validators post heads (`postEvery`), which is not on the ledger. Only with a fixed interval do they
  // post a checkpoint with each head.
  const postEvery = head.number !== 0n && head.number === checkpoint.number ? 1 : "auto";
  const gas = memberGas({ chainId: mesh.chainId, seats: office.committee.length || seats.n, parameters }, postEvery);
  const posted =
    head.number === 0n
      ? undefined
      : { number: Number(head.number), issued: Number(head.issued), expires: Number(head.expires) };
  const ofMembers = [...replies].flatMap(([account, reply]) =>
    "seat" in reply && term.committee.includes(account) ? reply : [],
  );
  const headNumbers = ofMembers.map(({ headNumber }) => headNumber);
  const ends = ofMembers.map(({ servedEnd }) => servedEnd);
  const { f } = quorumOf(term.committee.length || seats.n);
  const tooOld = membersOutdated(
    OLDEST_PEER,
    entries.map(({ account, endpoint: address }) => ({
      seat: seatOf(office.committee, account),
      endpoint: address,
      version: replies.get(account)?.version,
    })),
  );
  return {
    meshId: toHex0x(mesh.meshId),
    chainId: mesh.chainId,
    rootFingerprint,
    waitingRoot: waiting,
    /** The root key's request for a recovery, while it is open. */
    recovery: recovery && { ...recovery, ...describeRecovery(recovery, time) },
    started: Number(start),
    time,
    contracts: { ...addresses },
    release,
    /** Number of moves to other contracts, and the trust anchor of a move in progress. */
    moves: places.all.length - 1,
    movingTo: places.next?.obstacle === undefined ? places.next?.anchor : undefined,
    ignoredSuccessor: places.next?.obstacle && { anchor: places.next.anchor, ...places.next.obstacle },
    /** True while the group keys are declared stolen, and the ledger accepts none of their decisions. */
    keysStolen: areStolen || undefined,
    dissolved: beneficiary === undefined ? undefined : { beneficiary },
    parameters: Object.fromEntries(
      (Object.keys(PUBLIC_PARAMETERS) as (keyof MeshParameters)[]).map((name) => [name, parameters[name]]),
    ) as Record<keyof MeshParameters, bigint>,
    quorum: { seats: seats.n, faulty: seats.f, signatures: seats.t },
    signing: { ...signing },
    /** Undefined unless the ledger is a consortium's. */
    ledgerNodes,
    /** How many more validators or ledger nodes may fail; undefined before the first committee. */
    mayFail: signing.needed === 0 ? undefined : marginOf(signing.ready - signing.needed, ledgerNodes),
    office:
      office.generation === 0n
        ? undefined
        : {
            generation: Number(office.generation),
            epoch: Number(office.epoch),
            /** The current committee's seat count, including empty seats. `quorum` describes the first committee. */
            seats: office.committee.length,
            committee: office.committee.filter((account) => account !== ZeroAddress),
            certified: certificateHash !== undefined && !/^0x0{64}$/.test(certificateHash),
          },
    ceremony:
      running === undefined
        ? undefined
        : {
            number: Number(running.number),
            phase: PHASES[Number(running.status.phase)] ?? "unknown",
            attempt: Number(running.status.attempt),
            accepted: running.status.accepted.toString(2).replaceAll("0", "").length,
            deadline: Number(running.status.deadline),
          },
    members: rated.map(
      ({ account, operator, state, stake, endpoint: address, scope, quality, score, weight, balance }) => {
        const reply = replies.get(account);
        const presence: Partial<Presence> = reply === undefined ? {} : presenceOf(reply);
        const condition = reply && conditionBy(reply);
        const { daysLeft, warning } = fundsOf(balance, gasPrice, gas);
        return {
          account,
          operatorName: known.get(operator),
          /** Seat number, starting at 1; undefined for a candidate that is not in office. */
          seat: seatOf(office.committee, account),
          /** The registration state on the ledger. It does not show whether the validator is running. */
          state,
          /** Whether the validator responded; undefined if it was not contacted. */
          answers: presence.answers,
          problem: presence.problem,
          /** The state and cause that the validator reports, as in its `/health`; undefined without a readable report. */
          condition: condition && { ...condition },
          /** Version of Swarmkeep by its own report (`reportedVersion`); undefined without an answer. */
          version: reply?.version,
          /** True if that version is too old to work with this one. */
          tooOld: predates(reply?.version, OLDEST_PEER) || undefined,
          stake,
          endpoint: address,
          scope,
          quality: Number(quality),
          reputation: Number(score),
          weight: Number(weight),
          /** In wei. */
          balance,
          /** Undefined if transactions cost nothing. */
          fundsDaysLeft: daysLeft,
          /** Set only for validators that are expected to be running. */
          fundsWarning: expected.some((one) => one.account === account) ? warning : undefined,
        };
      },
    ),
    /** Names the validators that are too old, and the way to upgrade them; undefined if there are none. */
    tooOld: tooOld && { message: tooOld.message, remedy: tooOld.advice },
    head: posted,
    /** The newest head, which may not be posted. */
    newestHead: newestKnownHead(posted, headNumbers, {
      f,
      start: Number(start),
      tickSeconds: Number(parameters.tickSeconds),
      headLifetimeSeconds: Number(parameters.headLifetimeSeconds),
    }),
    /** The first end among the lists and chains that the members serve. */
    servedEnd: agreedEnd(f, ends),
    checkpoint:
      checkpoint.number === 0n
        ? undefined
        : { number: Number(checkpoint.number), block: Number(checkpoint.blockNumber) },
    /** In wei. */
    rewards: { unallotted: pool[0], owed: pool[1] },
    grants,
    fleets: fleetCount,
    devices: nextIndex,
  };
}

async function figuresOf({ contracts, endpoint }: MeshLedger, account: string, rank: number) {
  const [quality, score, weight, balance] = await Promise.all([
    contracts.measurement.qualityOf(rank),
    contracts.reputation.scoreOf(account),
    contracts.rotation.weightOf(rank),
    balanceOf(endpoint, account),
  ]);
  return { quality, score, weight, balance };
}

function seatOf(committee: readonly string[], account: string): number | undefined {
  const index = committee.indexOf(account);
  return index < 0 ? undefined : index + 1;
}

export type MeshStatus = Awaited<ReturnType<typeof meshStatus>>;

/** Returns what makes devices fail first; undefined if no head is known. */
export function failureOfMesh(
  { newestHead, servedEnd, signing }: MeshStatus,
  endings: Endings,
  now: number,
): FirstFailure | undefined {
  return firstFailure({ ...endings, head: newestHead, servedEnd, isSigning: signing.canSign, now });
}

export function describeSigning({ signing: { canSign, ready, needed }, mayFail, ledgerNodes }: MeshStatus): string {
  if (mayFail === undefined) return "no committee is in office";
  const count = `${ready} ${ready === 1 ? "validator is" : "validators are"} ready to sign`;
  if (ledgerNodes?.isHalted === true) return `${count}, and the ledger has halted`;
  if (!canSign && ready >= needed) return `${count}, but they wait for each other`;
  if (!canSign) return `${count}, but ${needed} are needed`;
  const nodes = mayFail < ready - needed ? " of the ledger's nodes" : "";
  return `${count}, ${Math.max(0, mayFail)} more${nodes} may fail`;
}

/**
 * Counts a member that is too old as faulty, even if it reports that it signs.
 * @throws SwarmkeepError `members-outdated` if such members are the reason why too few are ready
 */
function expectEnoughUpgraded({ members, signing: { ready, needed } }: MeshStatus): void {
  const old = members.filter(({ seat, tooOld }) => seat !== undefined && tooOld === true);
  const counted = old.filter(({ condition }) => condition?.state === "signs" || condition?.cause === "quorum");
  const others = ready - counted.length;
  const error = membersOutdated(OLDEST_PEER, old);
  if (error !== undefined && others < needed && others + old.length >= needed) throw error;
}

/**
 * Throws unless enough members are ready to sign, and a consortium's ledger makes blocks.
 * @throws SwarmkeepError `cannot-sign`, `ledger-halted`, `members-outdated`, `mesh-dissolved`
 */
export function expectSigning(status: MeshStatus): void {
  const { signing, members, dissolved, ledgerNodes } = status;
  if (dissolved !== undefined) throw meshDissolved();
  expectEnoughUpgraded(status);
  if (signing.canSign) return expectVotes(ledgerNodes);
  const away = members.filter(
    ({ seat, problem, condition }) => seat !== undefined && problem !== undefined && condition?.cause !== "quorum",
  );
  const which = away.length === 0 ? "" : `; not ready: ${away.map(memberNamed).join(", ")}`;
  throw new SwarmkeepError(`the mesh cannot sign: ${describeSigning(status)}${which}`, {
    kind: "network",
    code: "cannot-sign",
    advice: "Start the validators that are not ready, and read their /health and their logs.",
    details: { ready: signing.ready, needed: signing.needed },
  });
}

/** Formats qualities to one width. The ledger has 0 for a candidate until it has answered a probe. */
export function describeQualities(members: readonly { readonly quality: number }[]): string[] {
  const texts = members.map(({ quality }) => (quality === 0 ? "not measured" : String(quality)));
  const width = texts.reduce((most, { length }) => Math.max(most, length), 2);
  return texts.map((text) => text.padEnd(width));
}

function describeMember(member: MeshStatus["members"][number], quality = ""): string {
  const { account, seat, state, answers, problem, reputation, endpoint, operatorName } = member;
  const place = seat === undefined ? "no seat" : `seat ${seat}`;
  const fault = member.condition?.state === "waits" ? "WAITING" : "FAULTY";
  // No validator of a dissolved mesh signs. Its state shows whether it has exited.
  const isFine = problem === undefined || member.condition?.cause === "dissolved";
  const health = isFine ? state : answers === true ? fault : "DOWN";
  const condition = member.tooOld === true ? "TOO OLD" : health;
  const rating = `quality ${quality} reputation ${String(reputation).padEnd(2)}`;
  const version = `version ${(member.version ?? "unknown").padEnd(7)}`;
  const why = member.condition === undefined ? "" : ` ${describeCondition(member.condition)}`;
  const operator = operatorName === undefined ? "" : ` operator ${quotedText(operatorName)}`;
  return `validator    ${account} ${place.padEnd(7)} ${condition.padEnd(8)} ${rating} ${version} ${endpoint}${operator}${why}`;
}

export function describeCeremony({ ceremony, moves }: Pick<MeshStatus, "ceremony" | "moves">): string {
  if (ceremony === undefined) return "none yet";
  const hasSkipped = moves > 0 && ceremony.number >= SKIPPED_BY_MOVE;
  const why = hasSkipped ? ` (a move skips ${SKIPPED_BY_MOVE} numbers)` : "";
  return `number ${ceremony.number}${why}, attempt ${ceremony.attempt}, ${ceremony.phase}`;
}

function describeFunds(members: MeshStatus["members"]): string[] {
  const low = members.flatMap(({ account, fundsWarning }) =>
    fundsWarning ? `funds        LOW: ${account} ${fundsWarning}` : [],
  );
  const days = members.flatMap(({ state, fundsDaysLeft }) => (state === "active" ? (fundsDaysLeft ?? []) : []));
  if (low.length > 0 || days.length === 0) return low;
  return [`funds        each validator has enough for about ${Math.floor(Math.min(...days))} days or more`];
}

function describeStanding({ keysStolen, dissolved }: MeshStatus): string[] {
  if (dissolved !== undefined) {
    return [
      "dissolved    the mesh has ENDED: validators get their stakes back by `swarmkeep validator exit` and `withdraw`",
      `beneficiary  ${dissolved.beneficiary} gets the rest of the reward pool`,
    ];
  }
  return keysStolen === true
    ? ["stolen       the keys are DISABLED: the ledger accepts none of their decisions (swarmkeep mesh recover)"]
    : [];
}

/** Describes the posted head. The newest block's time stands still on a halted ledger, so the later time counts. */
export function describeHead({ head, time }: Pick<MeshStatus, "head" | "time">, now: number): string {
  if (head === undefined) return "none posted";
  const left = head.expires - Math.max(time, now);
  return `number ${head.number}, ${left < 0 ? `EXPIRED ${-left} s ago` : `expires in ${left} s`}`;
}

/** Formats the status as text. @param issuer extra lines about the P-256 issuer, whose state is not on the ledger */
export function describeStatus(
  status: MeshStatus,
  now: number,
  issuer: readonly string[] = [],
  timeLeft?: string,
): string {
  const { office, members, signing, recovery, tooOld } = status;
  const { n, t, f } = quorumOf(office?.seats ?? status.quorum.seats);
  const keys =
    office === undefined
      ? "no group keys yet"
      : `generation ${office.generation}, epoch ${office.epoch}, ${office.committee.length} validators in office, ${
          office.certified ? "certified by the root" : "NOT certified by the root yet (swarmkeep mesh certify)"
        }`;
  const qualities = describeQualities(members);
  const lines = [
    `mesh         ${status.meshId}`,
    `root         SHA-256 ${bytesToHex(status.rootFingerprint)}`,
    ...describeWaitingRoot(status.waitingRoot),
    ...(recovery === undefined ? [] : [`recovery     WARNING: ${recovery.message}`, `             ${recovery.remedy}`]),
    `chain        ${status.chainId}, anchor ${status.contracts.anchor}, contracts of release ${status.release}`,
    ...(status.movingTo === undefined
      ? []
      : [`moving       to the trust anchor ${status.movingTo} (swarmkeep mesh migrate)`]),
    ...(status.ignoredSuccessor === undefined
      ? []
      : [
          `successor    ${status.ignoredSuccessor.anchor} is named, but ${status.ignoredSuccessor.reason} (docs/upgrades/move-problems.md)`,
        ]),
    `keys         ${keys}`,
    ...describeStanding(status),
    ...issuer,
    `quorum       ${t} of ${n} validators sign, ${f} may be faulty`,
    `signing      ${signing.canSign ? "yes" : "NO"}: ${describeSigning(status)}`,
    ...(timeLeft === undefined ? [] : [`time left    ${timeLeft}`]),
    ...(status.ledgerNodes === undefined ? [] : [`nodes        ${describeNodes(status.ledgerNodes)}`]),
    `ceremony     ${describeCeremony(status)}`,
    `head         ${describeHead(status, now)}`,
    `fleets       ${status.fleets}, grants ${status.grants}, device indexes used ${status.devices}`,
    `rewards      ${
      !paysRewards(status.parameters)
        ? "not enabled for this mesh"
        : `${formatEther(status.rewards.unallotted)} in the pool, ${formatEther(status.rewards.owed)} to claim`
    }`,
    ...members.map((member, i) => describeMember(member, qualities[i])),
    ...(tooOld === undefined ? [] : [`too old      WARNING: ${tooOld.message}`, `             ${tooOld.remedy}`]),
    ...describeFunds(members),
    ...Object.entries(status.parameters).map(([name, value]) => `parameter    ${name} ${value}`),
  ];
  return lines.join("\n");
}
