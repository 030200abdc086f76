/**
 * Abilities name the kinds of requests that members of older versions cannot judge (docs/protocol/http.md, section 1).
 * A failed attempt can use up a one-time code or a serial, so a member first checks that enough others support the
 * request.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { MAXIMUM_REQUESTED_NAMES, NAME_SUFFIX } from "../../../base/statements/x509.js";
import { HttpError } from "../../../base/net/error-body.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { GatherError, gather } from "../../../committee/core/gather.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import type { CertificateRequest } from "../../core/x509/pkcs10.js";

/** Each ability's name on the wire, and its description in error messages. */
const ABILITIES = {
  "second-list-format": "revocation lists with long periods",
  "common-names": "common names that a registrar has chosen",
  "key-types": "requests with RSA, P-384 or another hash than SHA-256",
  "any-key": "codes for a key that is made at first boot",
  "not-after": "orders with notAfter",
  "own-names": "names outside swarm.internal, more than 8 names, or serial numbers",
  "factory-keys": "an enrolment with a factory certificate",
  "new-key": "a renewal by EST with a new key",
  "single-revocation": "the revocation of one certificate",
} as const;

export type Ability = keyof typeof ABILITIES;

/** Returns the abilities that a certificate request needs. */
export function abilitiesFor({ scheme }: CertificateRequest): Ability[] {
  return scheme === undefined ? [] : ["key-types"];
}

/** Returns the abilities that the names of a server need. */
export function abilitiesForNames(names: readonly string[]): Ability[] {
  const isKnown = names.length <= MAXIMUM_REQUESTED_NAMES && names.every((name) => isWithin(name, NAME_SUFFIX));
  return isKnown ? [] : ["own-names"];
}

/** Time after which `expectAllAble` stops waiting for a member. */
const PATIENCE_MILLISECONDS = 1_500;
const LIMITS = { maximumLength: 4_096, maximumDepth: 1 } as const;

export const abilitiesRoute: CalledRoute = {
  method: "GET",
  path: CA_PATH.abilities,
  handle: () => ({ body: encodeCbor(Object.keys(ABILITIES)) }),
};

type Members = Pick<FrostSigning, "committee" | "peers">;

/** Returns whether a member has all of these abilities. @throws SwarmkeepError if it does not answer */
async function isAble(
  { peers }: Members,
  seat: number,
  needs: readonly Ability[],
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const answer = await peers.get(seat, CA_PATH.abilities, { signal, maximumAnswerBytes: LIMITS.maximumLength });
    const named = decodeCbor(answer, "abilities", LIMITS);
    return Array.isArray(named) && needs.every((one) => named.includes(one));
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "not-found") return false;
    throw error;
  }
}

/** Resolves once t members, including this one, have all abilities. @throws HttpError `members-outdated`, `too-few-validators` */
export async function expectAble(signing: Members, needs: readonly Ability[], signal: AbortSignal): Promise<void> {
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
 * Resolves unless a member answers that it lacks an ability. Use it before a change that would stop an older member
 * from building revocation lists. @throws HttpError `members-outdated`
 */
export async function expectAllAble(signing: Members, needs: readonly Ability[], signal: AbortSignal): Promise<void> {
  const { seats } = signing.peers;
  const patience = AbortSignal.any([signal, AbortSignal.timeout(PATIENCE_MILLISECONDS)]);
  const able = await Promise.all(seats.map((seat) => isAble(signing, seat, needs, patience).catch(() => true)));
  const outdated = seats.filter((_, i) => able[i] === false);
  if (outdated.length > 0) throw membersOutdated(needs, outdated);
}

function membersOutdated(needs: readonly Ability[], seats: readonly number[]): HttpError {
  const what = needs.map((one) => ABILITIES[one]).join(" and ");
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

export function tooFewToSign(cause: unknown): HttpError {
  return new HttpError("too few validators respond to sign a certificate", {
    status: 503,
    kind: "network",
    code: "too-few-validators",
    advice: "Send the same request again after the time in Retry-After.",
    retryAfter: 2,
    cause,
  });
}
