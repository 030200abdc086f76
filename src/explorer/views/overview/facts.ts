/**
 * Collects the facts about the health of the mesh from the index and from side ports. The index is the explorer's
 * SQLite database of the mesh's blocks, transactions and events.
 */
import * as v from "../../../base/encoding/schema.js";
import type { OpenRecovery } from "../../../ledger/open-recovery.js";
import type { NamedSuccessor } from "../../../ledger/places.js";
import type { Deadline } from "../../../base/statements/deadlines.js";
import { NAMED_SUCCESSOR, readMeta } from "../../schema.js";
import { type RunningMesh, postingInterval } from "../../../committee/client/running-costs.js";
import type { NodeCount } from "../../../committee/core/margin.js";
import { staggerPosition } from "../../../committee/core/stagger.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import type { Database } from "../../database.js";
import type { IssuerState, Report } from "../../health-reader.js";
import type { Labels } from "../../labels.js";
import type { Seen } from "../../lines.js";
import {
  type EventRow,
  type TransactionRow,
  argsOf,
  listOf,
  newest,
  newestAbout,
  newestBy,
  numberOf,
  seenIn,
  sourceOf,
  textOf,
} from "../../records.js";
import { NEWEST_SIGNED } from "../../schema.js";
import type { IndexStatus } from "../../status.js";
import { storedJson } from "../../stored-json.js";
import { storedRecovery } from "../../stored-recovery.js";
import type { ViewContext } from "../../view.js";
import { certificateEnd } from "../certificates/ending.js";
import { certificationOf } from "../certificates/server.js";
import { ceremonyOf, newestCeremony } from "../ceremonies/story.js";
import type { CeremonyStory, Failure } from "../ceremonies/view.js";
import { epochLine, eventOf } from "../draws/terms.js";
import { newestHead } from "../revocation/server.js";
import type { HeadLine } from "../revocation/view.js";
import { schedulesOfFleets } from "../shards/schedule.js";
import type { Schedule } from "../shards/view.js";
import { firstClause, isNobody } from "../../wording.js";
import { type ValidatorRow, isEligible, minimumStake, validatorNow } from "../validators/table.js";
import { endingsOf, jointEndings } from "./endings.js";
import { type LowFunds, lowFundsOf } from "./funds.js";
import { nodesOf } from "./nodes.js";
import { type Outage, type Outages, outagesOf } from "./outages.js";
import { overlapEnd } from "./overlap.js";
import type { Overview, Seat, SilentCandidate } from "./view.js";
import { type FailureSources, newestKnownHead } from "../../../ca/core/time-left.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";
import { shortestLived } from "../fleets/table.js";
import { agreedEnd } from "../../../ca/core/served-end.js";

/** A seat of the current committee, with what its member has done and missed. */
export interface SeatFacts extends Omit<Seat, "silent" | "isDown"> {
  readonly outage?: Outage;
  /** The last deadline that it missed in the newest ceremonies, seconds since 1970. */
  readonly missed?: { readonly words: string; readonly time: number };
  /**
   * Members stagger their posts of revocation heads. This counts how often, since this member's last transaction,
   * another one had to post a head for which it was first.
   */
  readonly missedPosts: number;
}

export interface OfficeFacts extends Omit<NonNullable<Overview["office"]>, "seats"> {
  readonly seats: readonly SeatFacts[];
  /** Invited validators whose seats remained empty, since they did not accept. */
  readonly absent: readonly Absent[];
  readonly silentCandidates: readonly SilentCandidate[];
  /** Monitoring ports that are unreachable, although no validator is known to be down because of that. */
  readonly failingPorts: readonly string[];
}

export interface Absent {
  readonly account: string;
  readonly endpoint: string;
  /** Whether it answers, or has sent a transaction since. */
  readonly isBack: boolean;
}

export interface Facts {
  readonly now: number;
  /** Display names that the operator has given to accounts and fleets. */
  readonly labels: Labels;
  readonly status: IndexStatus;
  /** Start of the mesh, seconds since 1970; undefined before. */
  readonly began: number | undefined;
  readonly office: OfficeFacts | undefined;
  /** The votes on a consortium's ledger; undefined on any other chain. */
  readonly nodes?: NodeCount | undefined;
  /** Number of validators that can be invited, and of seats. */
  readonly candidates: { readonly eligible: number; readonly seats: number };
  /** The newest ceremony. */
  readonly ceremony: CeremonyStory | undefined;
  /** The newest draw; undefined before the first. */
  readonly draw: { readonly epoch: number; readonly hasBeacon: boolean } | undefined;
  /** The newest transaction with a signature of the swarm. */
  readonly signature: Seen | undefined;
  readonly head: HeadLine | undefined;
  readonly headSeconds: number;
  /**
   * Usual seconds between revocation heads on the ledger. Operators choose how many of the signed heads are posted
   * there.
   */
  readonly postedEvery: number;
  readonly headLifetimeSeconds: number;
  readonly freshnessSeconds: number;
  /** Whether a member has answered, or all were asked. The ledger alone shows an outage late. */
  readonly validatorsAsked: boolean;
  /** The newest head, which may not be posted, the fleet with the shortest certificates, and the members' first end. */
  readonly lasting: Pick<FailureSources, "head" | "fleets" | "servedEnd">;
  readonly certified: boolean;
  /** Deadlines of the root and of grants. */
  readonly endings?: readonly Deadline[];
  readonly successor: string | undefined;
  /** Whether the contracts accept no decision of the keys in office. */
  readonly areKeysDisabled?: boolean;
  readonly isDissolved?: boolean;
  readonly recovery?: OpenRecovery | undefined;
  readonly successorObstacle?: NamedSuccessor["obstacle"];
  /** Status of the fleets' shard maps; empty if there are none. */
  readonly shards: readonly Schedule[];
  /** The P-256 issuer's state, as reported by the validators. */
  readonly issuer?: IssuerState | undefined;
  readonly lowFunds?: readonly LowFunds[] | undefined;
}

/** Eligible candidates are counted only up to this number, which exceeds the seats of any committee. */
const COUNTED = 64;
/** Number of recent heads to examine: two for each member of the largest committee. */
const HEADS = 64;

const SUCCESSOR = v.object({
  /** The trust anchor of the last completed move, in lower case. */
  movedTo: v.optional(v.string()),
  obstacle: v.optional(v.object({ kind: v.oneOf(["false", "newer", "unproven", "ended"]), reason: v.string() })),
});

export function factsOf(context: ViewContext): Facts {
  const { database, status, views } = context;
  const now = context.now();
  const genesis = newest(database, "GenesisAccepted");
  const parameter = (name: string): number => numberOf(genesis?.args ?? {}, "parameters", name);
  const current = newestCeremony(database);
  const ceremony = current === undefined ? undefined : ceremonyOf(database, current);
  const before = current === undefined ? undefined : ceremonyOf(database, String(BigInt(current) - 1n));
  const heads = headsOf(database);
  const headSeconds = parameter("headSeconds");
  const ceremonies = [before, ceremony].flatMap((one) => one ?? []);
  const reports = context.health?.reports() ?? [];
  const office = officeOf(database, parameter("epochSeconds"), { ceremonies, heads, now, reports });
  const certification = office === undefined ? undefined : certificationOf(database, office.generation);
  const signed = database.get<TransactionRow>(NEWEST_SIGNED);
  const successor = newest(database, "SuccessorNamed");
  const disabled = newest(database, "KeysDisabled");
  const isWithdrawn = successor === undefined || /^0x0+$/.test(textOf(successor.args, "meshId"));
  const named = isWithdrawn ? undefined : textOf(successor.args, "anchor");
  const { movedTo, obstacle } = storedJson(SUCCESSOR, readMeta(database, NAMED_SUCCESSOR) ?? "{}");
  const mesh: RunningMesh = {
    chainId: BigInt(status().chainId),
    seats: office?.n ?? nextSeatsOf(database),
    parameters: {
      tickSeconds: parameter("tickSeconds"),
      headSeconds,
      phaseSeconds: parameter("phaseSeconds"),
      headLifetimeSeconds: parameter("headLifetimeSeconds"),
      finalityBlocks: parameter("finalityBlocks"),
      epochSeconds: parameter("epochSeconds"),
      probesPerEpoch: parameter("probesPerEpoch"),
    },
  };
  const postedEvery =
    genesis === undefined ? 0 : Math.max(headSeconds, usualGap(heads) ?? headSeconds * postingInterval(mesh, "auto"));
  const balances = genesis && context.funds?.balances();
  const committee = office?.seats.map(({ account }) => account) ?? [];
  const head = newestHead(database)?.head;
  const ofMembers = reports.filter(({ account = "" }) => committee.includes(account));
  const answering = ofMembers.filter(({ awaySince }) => awaySince === undefined);
  // A member may be asked at two ports, and counts once.
  const known = [...new Map((answering.length > 0 ? answering : ofMembers).map((one) => [one.account, one])).values()];
  const shards = views.has("shards") ? schedulesOfFleets(database, now) : [];
  const ticks = {
    f: office?.f ?? 0,
    start: genesis?.row.time ?? 0,
    tickSeconds: parameter("tickSeconds"),
    headLifetimeSeconds: parameter("headLifetimeSeconds"),
  };
  return {
    now,
    labels: context.labels,
    status: status(),
    began: genesis?.row.time,
    office,
    nodes: office && nodesOf(office.seats, reports),
    candidates: { eligible: eligibleOf(database), seats: nextSeatsOf(database) },
    ceremony,
    draw: drawOf(database),
    signature: signed === undefined ? undefined : seenIn(signed),
    head,
    headSeconds,
    postedEvery,
    headLifetimeSeconds: parameter("headLifetimeSeconds"),
    freshnessSeconds: freshnessSeconds(mesh.parameters),
    validatorsAsked: ofMembers.some(({ awaySince, isRegistered }) => awaySince === undefined || isRegistered),
    lasting: {
      head: newestKnownHead(
        head,
        known.flatMap(({ headNumber }) => headNumber ?? []),
        ticks,
      ),
      servedEnd: agreedEnd(
        ticks.f,
        known.map(({ servedEnd }) => servedEnd),
      ),
      fleets: views.has("fleets") ? shortestLived(database) : [],
    },
    certified: certification !== undefined,
    endings: endingsOf(
      context,
      certification && certificateEnd(argsOf(certification)),
      now,
      overlapEnd(database, office?.generation, now),
    ).concat(jointEndings(shards, now, context.labels)),
    successor: named?.toLowerCase() === movedTo ? undefined : named,
    areKeysDisabled: disabled !== undefined && textOf(disabled.args, "generation") === String(office?.generation),
    isDissolved: newest(database, "Dissolved") !== undefined,
    recovery: storedRecovery(database),
    successorObstacle: obstacle,
    shards,
    issuer: context.health?.issuer(),
    lowFunds: balances && lowFundsOf(balances, mesh, committee, heads.length === 0 ? 0 : postedEvery),
  };
}

/** Number of seats of the next committee: the swarm may have changed that of the genesis document. */
function nextSeatsOf(database: Database): number {
  const [genesis, resized] = [newest(database, "GenesisAccepted"), newest(database, "CommitteeResized")];
  return resized !== undefined && resized.row.id > (genesis?.row.id ?? 0)
    ? numberOf(resized.args, "seats")
    : numberOf(genesis?.args ?? {}, "parameters", "committeeSize");
}

/** The last missed deadline of each account. @param ceremonies oldest first */
function missedIn(ceremonies: readonly CeremonyStory[]): ReadonlyMap<string, SeatFacts["missed"] & object> {
  const missed = new Map<string, SeatFacts["missed"] & object>();
  for (const { ceremony, list } of ceremonies) {
    for (const { attempt, failures } of list.toReversed()) {
      for (const { account, words, source } of failures.filter((one: Failure) => one.isMissed)) {
        missed.set(account, {
          words: `${firstClause(words)} (ceremony ${ceremony}, attempt ${attempt})`,
          time: source.time,
        });
      }
    }
  }
  return missed;
}

interface PostedHead {
  readonly id: number;
  readonly block: number;
  readonly time: number;
  readonly number: number;
  readonly root: string;
}

/** Returns the recently posted heads, newest first. */
function headsOf(database: Database): readonly PostedHead[] {
  return database
    .all<EventRow>("SELECT * FROM events WHERE name = 'HeadPosted' ORDER BY id DESC LIMIT ?", HEADS)
    .map((row) => ({
      id: row.id,
      block: row.block,
      time: row.time,
      number: numberOf(argsOf(row), "number"),
      root: textOf(argsOf(row), "head", "root"),
    }));
}

interface Evidence {
  readonly missed: ReturnType<typeof missedIn>;
  readonly heads: readonly PostedHead[];
  readonly outages: Outages["byAccount"];
  /** Whether the validator itself reports that it is well, which outweighs duties that it has missed. */
  readonly isUp: (account: string) => boolean;
}

/**
 * Returns the members that sent no performance report in this epoch although others did. Reports need no threshold
 * signature, so they reveal who is down even when the committee cannot sign.
 */
function missedReports(
  database: Database,
  epoch: number,
  committee: readonly string[],
  now: number,
): ReturnType<typeof missedIn> {
  const opened = newest(database, "RoundOpened");
  const deadline = numberOf(opened?.args ?? {}, "commitDeadline");
  if (opened === undefined || numberOf(opened.args, "epoch") !== epoch || now <= deadline) return new Map();
  const seats = newestAbout(database, "ReportCommitted", "epoch", String(epoch), committee.length).map((row) =>
    numberOf(argsOf(row), "seat"),
  );
  const late = seats.length === 0 ? [] : committee.filter((_, i) => !seats.includes(i + 1));
  return new Map(late.map((account) => [account, { words: `did not report on epoch ${epoch}`, time: deadline }]));
}

interface Place {
  readonly account: string;
  readonly seat: number;
  readonly seats: number;
  /** The id of the event with which the committee took office. */
  readonly since: number;
}

function seatOf(
  database: Database,
  { account, seat, seats, since }: Place,
  { minimum, missed, heads, outages }: Omit<Evidence, "isUp"> & { readonly minimum: bigint },
): SeatFacts {
  const row = validatorNow(database, account);
  const base = { seat, account, missedPosts: 0 };
  if (isNobody(account) || row === undefined) return { ...base, endpoint: "", scope: "", sound: false, words: "empty" };
  const { endpoint, scope, state } = row;
  const sound = isEligible(database, row, minimum);
  const words = sound ? "in office" : state === "active" ? "not eligible any more" : state;
  const last = newestBy(database, account);
  const [duty, outage] = [missed.get(account), outages.get(account)];
  // Compare by block, not by row id. An event's id exceeds its transaction's, so a head that the member posted itself
  // would seem later than its last transaction.
  const isLater = ({ id, block }: PostedHead): boolean => id > since && block > (last?.block ?? -1);
  return {
    ...base,
    endpoint,
    scope,
    sound,
    words,
    missedPosts: heads.filter((head) => isLater(head) && staggerPosition(seat, head.number, seats) === 0).length,
    ...(last === undefined ? {} : { seen: seenIn(last) }),
    ...(duty === undefined ? {} : { missed: duty }),
    ...(outage === undefined ? {} : { outage }),
  };
}

/**
 * Returns the invited validators that left a seat empty by not accepting it.
 * @param origin the ceremony by which the committee took office
 */
function absentFrom(
  database: Database,
  committee: readonly string[],
  origin: CeremonyStory | undefined,
  isUp: Evidence["isUp"],
): readonly Absent[] {
  if (!committee.some(isNobody)) return [];
  const missed = (origin?.list[0]?.failures ?? []).filter((one) => one.isMissed && !committee.includes(one.account));
  const times = new Map(missed.map(({ account, source }) => [account, source.time]));
  return [...times].map(([account, time]) => ({
    account,
    endpoint: validatorNow(database, account)?.endpoint ?? "",
    isBack: isUp(account) || (newestBy(database, account)?.time ?? 0) > time,
  }));
}

function silentCandidatesOf(
  database: Database,
  committee: readonly string[],
  { missed, outages, isUp }: Omit<Evidence, "heads">,
): readonly SilentCandidate[] {
  return [...new Set([...outages.keys(), ...missed.keys()])].flatMap((account): SilentCandidate | [] => {
    const row = committee.includes(account) ? undefined : validatorNow(database, account);
    if (row?.state !== "active") return [];
    const [outage, duty] = [outages.get(account), missed.get(account)];
    if (outage !== undefined) return { account, endpoint: row.endpoint, silent: outage.words, isDown: true };
    const isSilent = duty !== undefined && !isUp(account) && (newestBy(database, account)?.time ?? 0) < duty.time;
    return isSilent ? { account, endpoint: row.endpoint, silent: duty.words } : [];
  });
}

interface History {
  /** The newest ceremonies, oldest first. */
  readonly ceremonies: readonly CeremonyStory[];
  readonly heads: readonly PostedHead[];
  readonly now: number;
  readonly reports: readonly Report[];
}

function officeOf(
  database: Database,
  epochSeconds: number,
  { ceremonies, heads, now, reports }: History,
): OfficeFacts | undefined {
  const found = newest(database, "OfficeTaken");
  if (found === undefined) return undefined;
  const { args, row } = found;
  const committee = listOf(args, "committee").map((account) => account.toLowerCase());
  const { n, t, f } = quorumOf(committee.length);
  const minimum = minimumStake(database);
  const epoch = numberOf(args, "epoch");
  const missed = new Map(missedIn(ceremonies));
  for (const [account, duty] of missedReports(database, epoch, committee, now)) {
    if ((missed.get(account)?.time ?? 0) < duty.time) missed.set(account, duty);
  }
  const generation = numberOf(args, "generation");
  const { byAccount: outages, conditions, preparing, unexplained } = outagesOf(database, reports);
  const isUp = (account: string): boolean => conditions.has(account) && !outages.has(account);
  const withCondition = <T extends { readonly account: string }>(one: T): T =>
    conditions.has(one.account) ? { ...one, condition: conditions.get(one.account) } : one;
  const seats = committee.map((account, i): SeatFacts => ({
    ...withCondition(
      seatOf(database, { account, seat: i + 1, seats: n, since: row.id }, { missed, heads, outages, minimum }),
    ),
    ...(preparing.has(account) && { isPreparing: true }),
  }));
  const frozen = eventOf(database, "Frozen", epoch + 1);
  const { handoverSeconds } = epochLine(database, row);
  return {
    generation,
    epoch,
    absent: absentFrom(
      database,
      committee,
      ceremonies.find(({ ceremony }) => ceremony === textOf(args, "ceremony")),
      isUp,
    ),
    silentCandidates: silentCandidatesOf(database, committee, { missed, outages, isUp }).map(withCondition),
    failingPorts: unexplained,
    n,
    t,
    f,
    seats,
    ...(epochSeconds > 0 ? { until: row.time + epochSeconds } : {}),
    ...(frozen === undefined ? {} : { rotationBegan: frozen.time }),
    ...(handoverSeconds === undefined ? {} : { handoverSeconds }),
    margin: seats.filter(({ sound }) => sound).length - t,
    source: sourceOf(row),
  };
}

function drawOf(database: Database): Facts["draw"] {
  const frozen = newest(database, "Frozen");
  if (frozen === undefined) return undefined;
  const epoch = numberOf(frozen.args, "epoch");
  const beacon = newest(database, "BeaconPosted");
  return { epoch, hasBeacon: beacon !== undefined && numberOf(beacon.args, "epoch") === epoch };
}

/**
 * Returns the median time between consecutive heads with the same revocation list. Heads after a change are ignored,
 * because they may be posted early. Undefined if there are fewer than two such intervals.
 * @param heads newest first
 */
function usualGap(heads: readonly PostedHead[]): number | undefined {
  const gaps = heads.flatMap(({ time, root }, i) =>
    heads[i + 1]?.root === root ? time - (heads[i + 1]?.time ?? 0) : [],
  );
  return gaps.length < 2 ? undefined : gaps.toSorted((a, b) => a - b)[gaps.length >> 1];
}

function eligibleOf(database: Database): number {
  const minimum = minimumStake(database);
  const rows = database.all<ValidatorRow>(
    "SELECT * FROM validators WHERE until IS NULL AND state = 'active' ORDER BY position LIMIT ?",
    COUNTED,
  );
  return rows.filter((row) => isEligible(database, row, minimum)).length;
}
