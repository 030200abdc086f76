/**
 * The Swarmkeep version that a validator reports with its status, and the error that names the members which have to be
 * upgraded. A version is the member's own claim: it may select a message, but never a weaker check or format.
 */
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { visibleText } from "../../base/statements/text.js";
import { PATH } from "./api.js";

const HEADER = "swarmkeep-version";
/** Three numbers and an optional suffix, without any character that a terminal interprets. */
const VERSION = /^\d{1,4}\.\d{1,4}\.\d{1,4}([-+][\dA-Za-z.+-]{1,32})?$/;
/** Stands for the versions that send no header. */
const UNREPORTED = "<=0.3.0";
const TIMEOUT_MILLISECONDS = 5_000;

type Headers = Readonly<Record<string, unknown>>;

export interface Feature {
  /** Completes "members need this version ...", such as "to store the scopes of batches". */
  readonly purpose: string;
  /** The first version that has the feature. */
  readonly since: `${number}.${number}.${number}`;
}

/** The oldest version with which this one works. An older member is a faulty one. */
export const OLDEST_PEER: Feature = { purpose: "to work with this program", since: "0.7.0" };

export interface MemberVersion {
  /** Undefined if the validator has no seat, or the caller does not know it. */
  readonly seat?: number | undefined;
  readonly endpoint: string;
  /** The result of `reportedVersion`; undefined without an answer. */
  readonly version?: string | undefined;
}

export function versionHeaders(version: string): Record<string, string> {
  return { [HEADER]: version };
}

/** Returns the version in the headers of a status: `<=0.3.0` if there is none, and `invalid` in place of any other text. */
export function reportedVersion(headers: Headers = {}): string {
  const version = headers[HEADER];
  if (version === undefined) return UNREPORTED;
  return typeof version === "string" && VERSION.test(version) ? version : "invalid";
}

/** Returns whether a reported version precedes a feature. A suffix is ignored, and an unknown version precedes none. */
export function predates(version: string | undefined, { since }: Feature): boolean {
  const rank = (text = ""): number =>
    text
      .match(/\d+/g)
      ?.slice(0, 3)
      .reduce((sum, one) => 1e4 * sum + +one, 0) ?? NaN;
  return rank(version) < rank(since);
}

interface Committee<Member> {
  readonly members: readonly Member[];
  client(member: Member): {
    request(request: {
      method: "GET";
      path: string;
      timeoutMilliseconds: number;
    }): Promise<{ readonly headers?: Headers | undefined }>;
  };
}

/** Asks each member for its version. Never rejects. */
export function askVersions<Member extends MemberVersion>(committee: Committee<Member>): Promise<MemberVersion[]> {
  const request = { method: "GET", path: PATH.status, timeoutMilliseconds: TIMEOUT_MILLISECONDS } as const;
  const versionOf = async (member: Member): Promise<string> =>
    reportedVersion((await committee.client(member).request(request)).headers);
  return Promise.all(
    committee.members.map(async (member) => ({
      seat: member.seat,
      endpoint: member.endpoint,
      version: await versionOf(member).catch(() => undefined),
    })),
  );
}

/** Returns the error `members-outdated`, which names each member that predates a feature; undefined if none does. */
export function membersOutdated(feature: Feature, members: readonly MemberVersion[]): SwarmkeepError | undefined {
  const outdated = members.filter(({ version }) => predates(version, feature));
  if (outdated.length === 0) return undefined;
  const named = outdated.map(
    ({ seat, endpoint, version }) => `${seat ? `seat ${seat} at ` : ""}${visibleText(endpoint)} runs ${version}`,
  );
  const problem = `${feature.since} or later ${feature.purpose}: ${named.join(", ")}`;
  const details = { since: feature.since, endpoints: outdated.map(({ endpoint }) => endpoint) };
  if (outdated.some(({ version }) => predates(version, OLDEST_PEER))) {
    return refused(
      "members-outdated",
      `validators need Swarmkeep ${problem}`,
      "Have their operators upgrade them through 0.7.0, or stop all validators and upgrade them together (docs/operate/upgrade.md).",
      details,
    );
  }
  return refused(
    "members-outdated",
    `validators need Swarmkeep ${problem}`,
    `Have their operators install Swarmkeep ${feature.since} or later, one validator at a time (docs/operate/upgrade.md).`,
    details,
  );
}
