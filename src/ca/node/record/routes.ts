/**
 * The route on which a registrar reads the certificates and refusals of its fleets (docs/protocol/committee.md, section
 * 2.7).
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import type { Fleet } from "../../../ledger/projection.js";
import { addressKey } from "../../../base/net/addresses.js";
import { expectToken } from "../../../base/net/server-errors.js";
import type { Exchange } from "../../../base/net/server.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type CalledRoute, type SigningStatus, recover } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import { type Entry, RECORD_KEPT } from "../../record/entries.js";
import { completeFrom } from "../../record/gaps.js";
import {
  ACCESS_SECONDS,
  type DeviceRange,
  type RecordAccess,
  type RecordQuery,
  decodeRecordQuery,
  encodeRecordPage,
} from "../../record/pages.js";
import type { Inheritance } from "../issuing/inheritance.js";
import type { IssuedStore } from "../issuing/issued-store.js";
import type { Slice } from "./entry-table.js";

/** Rate limit for one registrar's page requests; a page takes up to about 15 ms. */
const PAGES = { perSecond: 20, burst: 200 } as const;
/** Number of verified statements that are remembered. */
const VERIFIED = 1_024;
/** Small batches share a page, up to this number of devices. */
const DEVICES_TOGETHER = 1_024;

export interface RecordRouteOptions {
  readonly issued: IssuedStore;
  readonly inheritance: Pick<Inheritance, "recordReaches">;
  readonly signingStatus: SigningStatus;
  /** Account of this member. */
  readonly account: string;
  /** Domain separator of the first FleetRegistry. */
  readonly separator: Uint8Array;
  readonly nowSeconds: () => number;
}

export function recordRoute(options: RecordRouteOptions): CalledRoute {
  const { issued, inheritance, signingStatus, separator, nowSeconds } = options;
  const member = fromHex0x(options.account);
  const pages = new TokenBuckets(PAGES);
  const signers = new BoundedMap<string, string>(VERIFIED);
  /** Per-address rate limit for uncached access statements, each of which costs an ECDSA key recovery. */
  const attempts = new TokenBuckets({ perSecond: 10, burst: 100 });

  function fleetOf({ fleetId, expiry, signature }: RecordAccess, exchange: Exchange): Fleet {
    const now = nowSeconds();
    if (expiry <= now || expiry > now + ACCESS_SECONDS + CLOCK_SKEW_SECONDS) {
      throw refused(
        "clock-skew",
        `the request for the record is valid until ${when(expiry)}, but the current time is ${when(now)}`,
        "Correct the clock of the registrar's machine.",
      );
    }
    const fleet = signingStatus.projection.fleets.get(BigInt(fleetId));
    const name = [fleetId, expiry, toHex0x(signature)].join();
    let signer = signers.get(name);
    if (signer === undefined) {
      expectToken(attempts.take(addressKey(exchange.peer.address)), "of this address for the record");
      signer = signerOf(statementDigest(separator, "RecordAccess", { fleetId, member, expiry }), signature);
    }
    if (fleet === undefined || fleet.registrar.toLowerCase() !== signer) {
      throw refused(
        "not-registrar",
        `the request for the record is not signed by the registrar of fleet ${fleetId} for this validator`,
        "Sign the request with the account that registered the fleet, once the registration is final.",
      );
    }
    signers.set(name, signer);
    expectToken(pages.take(signer), `of the registrar of fleet ${fleetId}`);
    return fleet;
  }

  function read({ view, since, serial }: RecordQuery, range: DeviceRange): Slice {
    if (view === "refusals") return issued.refusals.page(range, Math.max(since, nowSeconds() - RECORD_KEPT.seconds));
    if (serial !== null) return issued.certificates.withSerial(range, serial);
    return view === "last" ? issued.certificates.last(range) : issued.certificates.page(range, since);
  }

  return {
    method: "POST",
    path: CA_PATH.issued,
    handle(exchange) {
      const query = decodeRecordQuery(exchange.body);
      const fleet = fleetOf(query, exchange);
      // Answer only while in office, since a former member misses the newest certificates.
      signingStatus.inOffice();
      const ranges = rangesOf(fleet, query);
      if (ranges.length === 0 && query.to === query.from + 1) throw notOfFleet(query.from, query.fleetId);
      const reach = Math.min(query.to, inheritance.recordReaches);
      if (reach <= query.from) throw recordPending();
      let [entries, end, devices]: [readonly Entry[], number, number] = [[], reach, 0];
      for (const { from, to } of rangesOf(fleet, { from: query.from, to: reach })) {
        devices += to - from;
        if (devices > to - from && (devices > DEVICES_TOGETHER || entries.length > DEVICES_TOGETHER)) {
          end = from;
          break;
        }
        const page = read(query, { from, to });
        entries = entries.concat(page.entries);
        if (page.end === to) continue;
        end = page.end;
        break;
      }
      return { body: encodeRecordPage({ entries, end, known: null, begins: completeFrom(issued.state) }) };
    },
  };
}

/** Returns the parts of a range that belong to a fleet, ascending. */
function rangesOf({ batches }: Fleet, { from, to }: DeviceRange): DeviceRange[] {
  return batches
    .map(({ base, count }) => ({ from: Math.max(from, Number(base)), to: Math.min(to, Number(base + count)) }))
    .filter((range) => range.from < range.to);
}

/** Returns the account in lower case; an empty text for bytes that are not a signature. */
function signerOf(digest: Uint8Array, signature: Uint8Array): string {
  try {
    return recover(digest, signature);
  } catch {
    return "";
  }
}

function notOfFleet(index: number, fleetId: number): SwarmkeepError {
  return refused(
    "not-of-fleet",
    `device ${index} does not belong to fleet ${fleetId}`,
    "Name the device's own fleet, or wait until its registration is final.",
    { index, fleetId },
  );
}

function recordPending(): SwarmkeepError {
  return new SwarmkeepError("this validator is still taking over the record of certificates", {
    kind: "network",
    code: "record-pending",
    advice: "Try again in a few seconds; for a million devices, in an hour.",
  });
}
