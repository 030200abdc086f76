/**
 * A validator's health state and its cause (docs/reference/health.md). Each validator determines its own condition, and tools
 * display it unchanged. A tool makes its own judgement only if the validator does not respond.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, boolean, nullable, text, tuple } from "../../base/encoding/reader.js";
import { visibleText } from "../../base/statements/text.js";
import { PATH, type Status, readStatus, statusItems } from "./api.js";
import { type NodeCount, nodeCountItems, readNodeCount } from "./margin.js";

const STATES = ["signs", "waits", "refuses", "unreachable"] as const;
export type MemberState = (typeof STATES)[number];

const STATE_BY_CAUSE = {
  ledger: "refuses",
  clock: "refuses",
  disk: "refuses",
  copy: "refuses",
  dissolved: "refuses",
  network: "unreachable",
  starting: "waits",
  "no-seat": "waits",
  share: "waits",
  lease: "waits",
  records: "waits",
  quorum: "waits",
  lag: "waits",
  halt: "waits",
  head: "waits",
} as const satisfies Record<string, MemberState>;
export type Cause = keyof typeof STATE_BY_CAUSE;

export interface Condition {
  readonly state: MemberState;
  /** A `Cause`, or an unknown cause from a newer version; null while the validator signs. */
  readonly cause: string | null;
  /** The cause as a sentence. */
  readonly reason: string | null;
}

export interface OwnCondition extends Condition {
  /**
   * Whether the validator would sign if a quorum were available. Members use this flag instead of `state` to detect a
   * quorum, since `state` itself depends on having a quorum, and they would wait for each other forever.
   */
  readonly isAble: boolean;
}

export const SIGNS: Condition = { state: "signs", cause: null, reason: null };
const MAXIMUM_REASON = 400;

export function conditionOf(cause: Cause, reason: string): Condition {
  return { state: STATE_BY_CAUSE[cause], cause, reason: printable(reason) };
}

function printable(reason: string): string {
  return [...visibleText(reason)].slice(0, MAXIMUM_REASON).join("");
}

/** Returns whether a validator is healthy: it signs, or it has no seat and therefore nothing to sign. */
export function isWell({ state, cause }: Condition): boolean {
  return state === "signs" || cause === "no-seat";
}

/** Returns whether the cause is normal for a short time after a start or a handover. Devices wait for it to pass. */
export function isOfHandover(condition: Pick<Condition, "cause"> | undefined): boolean {
  return ["starting", "lease", "records"].includes(condition?.cause ?? "");
}

/** Returns words that follow a validator's name: "refuses (disk): ...". */
export function describeCondition({ state, cause, reason }: Condition): string {
  return state === "signs" ? state : `${state === "unreachable" ? "is " : ""}${state} (${cause}): ${reason}`;
}

const isState = (value: unknown): value is MemberState => STATES.some((state) => state === value);
const isCause = (value: unknown): value is string => typeof value === "string" && /^[a-z-]{1,32}$/.test(value);

/** Returns the condition in the fields of `/health`; undefined if they have none. */
export function conditionIn({ state, cause, reason }: Readonly<Record<string, unknown>>): Condition | undefined {
  if (state === "signs") return SIGNS;
  if (!isState(state) || !isCause(cause) || typeof reason !== "string") return undefined;
  return { state, cause, reason: printable(reason) };
}

/** Asks for the status together with the condition and the ledger's votes. */
export const REPORT_PATH = `${PATH.status}?condition=1&nodes=1`;
export const MAXIMUM_REPORT_BYTES = 12_288;

export interface StatusReport extends Status {
  readonly condition: OwnCondition;
  /** Missing unless the validator runs beside a node of a consortium's ledger. */
  readonly nodes?: NodeCount | undefined;
}

const anyText = text("a text", () => true);
const readReport = tuple<{ status: Status; condition: OwnCondition }>({
  status: readStatus,
  condition: tuple<OwnCondition>({
    state: text(STATES.join(" or "), isState) as Reader<MemberState>,
    cause: nullable(text("the name of a cause", isCause)),
    reason: nullable((value, field) => printable(anyText(value, field))),
    isAble: boolean,
  }),
});

export function encodeStatusReport(status: Status, condition: OwnCondition, nodes?: NodeCount): Uint8Array {
  const { state, cause, reason, isAble } = condition;
  return encodeCbor([statusItems(status), [state, cause, reason, isAble], ...(nodes ? [nodeCountItems(nodes)] : [])]);
}

/** Decodes a CBOR-encoded `StatusReport`. @throws Refusal `malformed` */
export function decodeStatusReport(encoded: Uint8Array): StatusReport {
  const value = decodeCbor(encoded, "status", { maximumLength: MAXIMUM_REPORT_BYTES, maximumDepth: 4 });
  // The votes are an optional third item.
  const items = Array.isArray(value) && value.length === 3 ? (value as readonly CborValue[]) : undefined;
  const { status, condition } = readReport(items?.slice(0, 2) ?? value, "report");
  const nodes = items?.[2];
  return { ...status, condition, ...(nodes !== undefined && { nodes: readNodeCount(nodes, "report.nodes") }) };
}
