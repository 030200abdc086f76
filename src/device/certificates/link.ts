/** Keeps the link certificate, by which TLS software accepts peers that have not renewed since a re-key. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { pem } from "../../base/encoding/pem.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { checkSignedBySwarm, signedBySwarm } from "../../ca/core/x509/x509-authority.js";
import { linkToSign } from "../../ca/core/x509/x509-link.js";
import { GatherError } from "../../committee/core/gather.js";
import { isInTransition } from "../../committee/core/succession.js";
import type { IssuanceContext } from "./issuance.js";
import { derOfPem, isAuthorityOf } from "./x509-files.js";

type Context = Pick<IssuanceContext, "store" | "mesh" | "checks">;

/** Seconds between requests for a link that no member has. */
const RETRY_SECONDS = 600;
/** An Ed25519 certificate ends with its signature. */
const SIGNATURE_BYTES = 64;

/** Returns the link's TBSCertificate during a transition period, if `ca` has the new keys. */
function wantedLink({ mesh }: Context, ca: Uint8Array | undefined, now: number): Uint8Array | undefined {
  const { keys, former } = mesh.trust;
  if (ca === undefined || former === undefined || !isInTransition(former, now) || !isAuthorityOf(ca, keys))
    return undefined;
  return linkToSign(derOfPem(ca) as Uint8Array, former);
}

/** Returns the stored link in PEM if it belongs below `ca` at this time, or else an empty text. */
export async function storedLink(context: Context, ca: Uint8Array | undefined, now: number): Promise<string> {
  const tbs = wantedLink(context, ca, now);
  const stored = tbs && (await context.store.pemFile("link"));
  const link = stored && derOfPem(stored);
  if (tbs === undefined || link === undefined || link.length < SIGNATURE_BYTES) return "";
  return equalBytes(link, signedBySwarm(tbs, link.subarray(-SIGNATURE_BYTES))) ? pem("CERTIFICATE", link) : "";
}

/** Returns the regular check of the stored link. It makes a request only if the link is wanted and missing. */
export function linkFollower(context: Context): (now: number, signal: AbortSignal | undefined) => Promise<void> {
  const { store, mesh, checks } = context;
  let failed = -Infinity;
  return async (now, signal) => {
    if (mesh.trust.former === undefined || Math.abs(now - failed) < RETRY_SECONDS) return;
    const ca = await store.pemFile("ca");
    const [tbs, groupKey] = [wantedLink(context, ca, now), mesh.trust.keys.ed25519];
    if (tbs === undefined || (await storedLink(context, ca, now)) !== "") return;
    const read = (body: Uint8Array): Uint8Array => {
      const signed = { ...decodeX509Certificate(body, "link"), tbs };
      checkSignedBySwarm(signed, groupKey, checks.device, "link certificate");
      return signedBySwarm(tbs, signed.signature);
    };
    try {
      await store.savePemFile("link", pem("CERTIFICATE", await mesh.fetch(CA_PATH.link, read, signal)));
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      failed = now;
    }
  };
}
