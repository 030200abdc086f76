/** Finds whether the overlap of the last replaced root still runs (docs/protocol/root.md, section 4). */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { verifyCrossCertificate } from "../../../base/encoding/x509/x509-root.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { upholds } from "../../../ca/client/roots/ledger-overlap.js";
import { ifValid } from "../../../ca/client/roots/ledger-roots.js";
import type { Database } from "../../database.js";
import { type EventRow, argsOf, newest, newestAbout, textOf } from "../../records.js";

/** The number of a generation's certifications that are read. */
const CERTIFICATIONS = 32;

/** Returns undefined for a certificate that is invalid, or longer than the index stores. */
function certificateOf(row: EventRow): X509Certificate | undefined {
  const hex = textOf(argsOf(row), "certificate");
  return /^0x([0-9a-f]{2})+$/i.test(hex)
    ? ifValid(() => decodeX509Certificate(fromHex0x(hex), "certificate"))
    : undefined;
}

/**
 * Returns the overlap's end in seconds since 1970, or 0 if it is over. It ends early when the new root certifies keys or
 * names that the replaced one does not. If the index cannot tell, the planned end stands.
 */
export function overlapEnd(database: Database, generation: number | undefined, now: number): number {
  const replaced = newest(database, "RootReplaced");
  const until = replaced === undefined ? 0 : Number(textOf(replaced.args, "overlapUntil"));
  if (replaced === undefined || until <= now) return 0;
  const root = certificateOf(replaced.row);
  const all = newestAbout(database, "KeysCertified", "generation", String(generation), CERTIFICATIONS).map(
    certificateOf,
  );
  const [cross] = all;
  if (root === undefined || cross === undefined) return until;
  const place = all.findIndex(
    (one) => !one || !ifValid(() => verifyCrossCertificate(one.encoded, root, nativeSignatures)),
  );
  if (place < 0) return 0;
  const former = all[place];
  return former === undefined || ifValid(() => upholds(former, cross, until)) !== false ? until : 0;
}
