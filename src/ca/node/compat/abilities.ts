/**
 * Keeps requests from members of older versions that cannot judge them (docs/protocol/http.md, section 1).
 * A failed attempt can use up a one-time code or a serial, so a member first checks that enough others support the
 * request.
 */
import { CAPABILITIES, type ReportedCapability } from "../../../base/compat/capabilities.js";
import { encodeOwnCapabilities, supports } from "../../../base/compat/peer.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { MAXIMUM_REQUESTED_NAMES, NAME_SUFFIX } from "../../../base/statements/x509.js";
import { HttpError } from "../../../base/net/error-body.js";
import { GatherError, gather } from "../../../committee/core/gather.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import type { CertificateRequest } from "../../core/x509/pkcs10.js";
import { tooFewToSign } from "../issuing/too-few.js";

/** Returns the capabilities that a certificate request needs. */
export function capabilitiesFor({ scheme }: CertificateRequest): ReportedCapability[] {
  return scheme === undefined ? [] : ["key-types"];
}

/** Returns the capabilities that the names of a server need. */
export function capabilitiesForNames(names: readonly string[]): ReportedCapability[] {
  const isKnown = names.length <= MAXIMUM_REQUESTED_NAMES && names.every((name) => isWithin(name, NAME_SUFFIX));
  return isKnown ? [] : ["own-names"];
}

/** Time after which `expectAllAble` stops waiting for a member. */
const PATIENCE_MILLISECONDS = 1_500;

export const abilitiesRoute: CalledRoute = {
  method: "GET",
  path: CA_PATH.abilities,
  handle: () => ({ body: encodeOwnCapabilities() }),
};

type Members = Pick<FrostSigning, "committee" | "peers">;

/** Returns whether a member has all of these capabilities. @throws SwarmkeepError if it does not answer */
function isAble(
  { peers }: Members,
  seat: number,
  needs: readonly ReportedCapability[],
  signal: AbortSignal,
): Promise<boolean> {
  return supports((path, limits) => peers.get(seat, path, { signal, ...limits }), needs);
}

/**
 * Resolves once t members, including this one, have all capabilities.
 * @throws HttpError `members-outdated`, `too-few-validators`
 */
export async function expectAble(
  signing: Members,
  needs: readonly ReportedCapability[],
  signal: AbortSignal,
): Promise<void> {
  if (needs.length === 0) return;
  const outdated: number[] = [];
  try {
    await gather({
      members: signing.peers.seats.map((seat) => ({ seat })),
      needed: signing.committee.quorum.t - 1,
      signal,
      async ask({ seat }) {
        if (await isAble(signing, seat, needs, signal)) return true;
        outdated.push(seat);
        throw membersOutdated(needs, [seat]);
      },
    });
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    throw outdated.length > 0 ? membersOutdated(needs, outdated) : tooFewToSign(error);
  }
}

/**
 * Returns whether t members have a capability, for a request that also works without it. It takes more than n - t
 * members to deny that. @throws HttpError `too-few-validators`
 */
export function areAble(signing: Members, need: ReportedCapability, signal: AbortSignal): Promise<boolean> {
  return expectAble(signing, [need], signal).then(
    () => true,
    (error: unknown) =>
      error instanceof HttpError && error.code === "members-outdated" ? false : Promise.reject(error),
  );
}

/**
 * Resolves unless a member answers that it lacks a capability. Use it before a change that would stop an older member
 * from building revocation lists. @throws HttpError `members-outdated`
 */
export async function expectAllAble(
  signing: Members,
  needs: readonly ReportedCapability[],
  signal: AbortSignal,
): Promise<void> {
  const { seats } = signing.peers;
  const patience = AbortSignal.any([signal, AbortSignal.timeout(PATIENCE_MILLISECONDS)]);
  const able = await Promise.all(seats.map((seat) => isAble(signing, seat, needs, patience).catch(() => true)));
  const outdated = seats.filter((_, i) => able[i] === false);
  if (outdated.length > 0) throw membersOutdated(needs, outdated);
}

function membersOutdated(needs: readonly ReportedCapability[], seats: readonly number[]): HttpError {
  const what = needs.map((one) => CAPABILITIES[one].what).join(" and ");
  const sorted = seats.toSorted((a, b) => a - b).join(", ");
  return new HttpError(
    `the committee has members of an earlier version, which does not know ${what} (seats: ${sorted})`,
    {
      // With status 503, clients would retry without showing the reason.
      status: 403,
      kind: "refused",
      code: "members-outdated",
      advice: "Ask the operators of these validators to update them. No code and no quota was used.",
    },
  );
}
