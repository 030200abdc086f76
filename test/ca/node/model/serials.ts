/** The model's account of the serials that replays take from a device, and of whether they have left it any. */
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { certificateOf, hexOf, isMark } from "../../../../src/ca/record/entries.js";
import { meshId } from "../../core/fixtures.js";
import { QUORUM } from "./issuing-mesh.js";
import type { Cause, Device, Run, SignerRefusal } from "./state.js";

/** Slots of one period that a signer gives a request without a fresh proof (docs/protocol/est.md, "Repeated requests"). */
const SLOTS = 2;

/** Returns the values of k that a member has claimed for a device in the present period. */
function claimedAt({ mesh }: Run, member: number, { index }: Device): number[] {
  const now = mesh.ledger.periodOf(index);
  const claims = mesh.at(member).issued.claimedSerials(index);
  return claims.flatMap(({ period, k }) => (period === now ? k : []));
}

const claimed = (run: Run, device: Device): Set<number> =>
  new Set(run.mesh.committee.flatMap((member) => claimedAt(run, member, device)));

const below = (end: number): Set<number> => new Set(Array(end).keys());

/**
 * Runs a replay, and charges it with the serials that members newly claim. Members continue after their highest claim,
 * so the device also loses the free serials below those.
 */
export async function charge<T>(
  run: Run,
  device: Device,
  by: "member" | "stranger",
  replay: () => Promise<T>,
): Promise<T> {
  const [period, before] = [run.mesh.ledger.periodOf(device.index), claimed(run, device)];
  const answer = await replay();
  const taken = claimed(run, device).difference(before);
  if (taken.size === 0) return answer;
  const lost = below(Math.max(...taken) + 1).difference(before);
  device.lost.set(period, lost.union(device.lost.get(period) ?? new Set()));
  if (by === "member" && device.contested?.period !== period) device.contested = { period, isServed: false };
  return answer;
}

/**
 * Returns the number of serials that a proof can use (docs/protocol/est.md, "Fresh proofs"). It does not ask the
 * product, whose reserve could be wrong. No quota of the model is so tight that its reserve is released early.
 */
function usable({ mesh, now }: Run, { index, fleet: { quota, lifetime } }: Device, isFresh: boolean): number {
  const rest = Math.max(1, mesh.ledger.endOfPeriod(index) - now);
  return isFresh ? quota : quota - Math.min(Math.floor(quota / 2), Math.ceil((1.5 * rest) / lifetime));
}

/**
 * Returns whether replays have left a device no serial for its next request. That requires:
 * - The contacted member has no serial left for the proof, or too many others to form a quorum.
 * - Replays have taken some of these serials, so the device would have one without them.
 * - The device's earlier requests account for all the others, with one serial each.
 */
function lacksSerials(run: Run, device: Device, contacted: number, isFresh: boolean): boolean {
  const [now, limit] = [run.mesh.ledger.periodOf(device.index), usable(run, device, isFresh)];
  const exhausted = run.mesh.committee.filter((member) => claimedAt(run, member, device).some((k) => k + 1 >= limit));
  const isBlocked = exhausted.includes(contacted) || exhausted.length > QUORUM.f;
  const others = below(limit).difference(device.lost.get(now) ?? new Set()).size;
  const own = device.requests.filter(({ period }) => period === now).length;
  return isBlocked && others < limit && others <= own;
}

/** Returns the start times with which a member has claimed the serials that a device has lost in the present period. */
function replayedStarts({ mesh }: Run, member: number, { index, lost }: Device): number[] {
  const period = mesh.ledger.periodOf(index);
  const serials = [...(lost.get(period) ?? [])].map((k) => hexOf(certificateSerial({ meshId, index, period, k })));
  const entries = mesh.at(member).issued.certificates.ofDevice(index);
  const certificates = entries.flatMap((entry) => (isMark(entry) ? [] : certificateOf(entry)));
  return certificates.flatMap(({ serial, notBefore }) => (serials.includes(serial) ? notBefore : []));
}

/** Returns a function that reports whether more than f signers have since refused in a certain way. */
function watchSigners({ refusals }: Run): (isMeant: (refusal: SignerRefusal) => boolean) => boolean {
  const known = refusals.length;
  return (isMeant) =>
    new Set(
      refusals
        .slice(known)
        .filter(isMeant)
        .map(({ seat }) => seat),
    ).size > QUORUM.f;
}

/**
 * Reads the members' claims before a device's request. The returned function names the cause of a refusal, if replays
 * have taken the device's serials, or have bound more than f signers that have no spare slot left for the request.
 */
export function watchRequest(run: Run, device: Device, contacted: number, isFresh: boolean): () => Cause | undefined {
  if (lacksSerials(run, device, contacted, isFresh)) return () => "replayed serials";
  const bindings = run.mesh.committee.map((member) =>
    claimedAt(run, member, device).length >= SLOTS ? replayedStarts(run, member, device) : [],
  );
  const haveRefused = watchSigners(run);
  const isBound = ({ seat, error: { code, details } }: SignerRefusal) =>
    code === "request-used" && bindings[seat - 1]?.includes(Number(details["notBefore"])) === true;
  return () => (haveRefused(isBound) ? "replayed slots" : undefined);
}
