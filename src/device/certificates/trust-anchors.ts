/** Keeps the trust anchors for TLS software in step with the root and the group keys, also between renewals. */
import type { TlsFiles } from "../agent-interface.js";
import { timeSince } from "../mesh/mesh-clock.js";
import type { PemFile } from "../store.js";
import type { IssuanceContext } from "./issuance.js";
import { linkFollower, storedLink } from "./link.js";
import { certifiedGeneration } from "./postponed-x509.js";
import { followCompany, isAuthorityOf, isTrustedAuthority, keepAuthority, keepChain } from "./x509-files.js";

type Context = Pick<IssuanceContext, "store" | "mesh" | "checks" | "clock">;

/** Seconds between requests for a bundle in which the root has certified the current keys. */
const BUNDLE_SECONDS = 600;

/** Removes `ca.pem` if its keys are neither current nor in their transition period. Makes no request. */
export async function dropRetiredAuthority({ store, mesh, clock }: Context): Promise<void> {
  if (store.isShared === true || !mesh.hasTrust) return;
  const stored = await store.pemFile("ca");
  if (stored === undefined || isTrustedAuthority(stored, mesh.trust, timeSince(mesh.trust, clock))) return;
  await store.savePemFile("ca", undefined);
}

type Check = (signal: AbortSignal | undefined) => Promise<void>;

/** Returns a check that asks for a newer bundle from time to time, while the stored one does not certify the current keys. */
export function certificationFollower({ store, mesh, clock }: Context): Check {
  let asked = -Infinity;
  return async (signal) => {
    if (!mesh.hasTrust || (await certifiedGeneration(store)) === mesh.trust.generation) return;
    const now = timeSince(mesh.trust, clock);
    if (Math.abs(now - asked) < BUNDLE_SECONDS) return;
    asked = now;
    await mesh.refresh([], signal);
  };
}

/** Returns the regular check of the stored chain and authority. It makes requests only if one of them is outdated. */
export function authorityFollower(context: Context, awaitCertification: Check): Check {
  const { store, mesh, checks, clock } = context;
  const followLink = linkFollower(context);
  return async (signal) => {
    await mesh.followRoots(signal);
    if (store.isShared === true) return;
    await dropRetiredAuthority(context);
    const now = timeSince(mesh.trust, clock);
    const isUnderRoot = mesh.trust.roots !== undefined && (await keepChain(store, now));
    const isOutdated =
      (await store.pemFile("chain")) !== undefined && !isAuthorityOf(await store.pemFile("ca"), mesh.trust.keys);
    if (isOutdated) await awaitCertification(signal);
    if (isUnderRoot || isOutdated || mesh.rootNews.isRecertified)
      await keepAuthority(store, mesh, checks.device, now, signal);
    await followLink(now, signal);
    await followCompany(context, signal);
  };
}

/**
 * Returns the stored files. `ca` never has a root, whose key alone could certify a peer: the mesh's own certificate
 * verifies chains under every root. During the transition period of a re-key, the link certificate follows it.
 *
 * After a change of the group keys, a device without a trusted authority gets its own
 * certificate as `ca`, which can certify no peer. An empty or missing file would not fail closed: servers keep their
 * old anchors if a reload fails, and Node uses the public roots instead.
 */
export async function readTlsFiles(context: Context): Promise<TlsFiles | undefined> {
  const { store, mesh, clock } = context;
  const read = async (name: PemFile): Promise<string | undefined> => {
    const content = await store.pemFile(name);
    return content === undefined ? undefined : Buffer.from(content).toString("utf8");
  };
  const [certificate, chain, ca] = [await read("certificate"), await read("chain"), await read("ca")];
  if (certificate === undefined || chain === undefined) return undefined;
  if (!mesh.hasTrust) return ca === undefined ? undefined : { certificate, chain, ca };
  const [{ trust }, now] = [mesh, timeSince(mesh.trust, clock)];
  if (ca !== undefined && isTrustedAuthority(Buffer.from(ca), trust, now))
    return { certificate, chain, ca: ca + (await storedLink(context, Buffer.from(ca), now)) };
  return trust.generation > 1 ? { certificate, chain, ca: certificate } : undefined;
}
