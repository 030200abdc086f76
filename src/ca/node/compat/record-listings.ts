/**
 * The routes from which validators of version 0.3.0 read replicated records. Later versions use those of
 * `replication/serving.ts`.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { Pace } from "../../../base/runtime/pace.js";
import { FLEET_ISSUER_PATH, type FleetIssuer, encodeFleetIssuers } from "../../core/issuer/fleet-issuer.js";
import type { DevicePage } from "../../core/names/device-page.js";
import { CA_PATH } from "../../core/paths.js";
import { type RevokedCertificate, encodeRevokedCertificates, revokedDigest } from "../../core/revoked-certificates.js";
import type { RuleStore } from "../names/rule-store.js";
import type { RecordStore } from "../replication/record-store.js";

/**
 * Lists the fleets' choices of an issuer, without those of former registrars, for which the reader would reject the
 * whole list.
 */
export function fleetIssuersListing<Stored extends { readonly choice: FleetIssuer }>(
  store: RecordStore<Stored>,
  nowSeconds: () => number,
): Route {
  /** The list has up to 10,000 entries, so it is reused for a second unless it changes. */
  let cached: { readonly at: number; readonly encoded: Promise<Uint8Array> } | undefined;
  store.onChange(() => (cached = undefined));
  async function encode(): Promise<Uint8Array> {
    const pace = new Pace("urgent");
    const choices: FleetIssuer[] = [];
    for (const { key, record } of store.all()) {
      if (store.find(key) !== undefined) choices.push(record.choice);
      await pace.step();
    }
    return encodeFleetIssuers(choices);
  }
  return {
    method: "GET",
    path: FLEET_ISSUER_PATH.choices,
    async handle() {
      const at = nowSeconds();
      if (cached?.at !== at) cached = { at, encoded: encode() };
      return { body: await cached.encoded, maximumAge: 1 };
    },
  };
}

const revokedAnswers = new WeakMap<readonly RevokedCertificate[], { digest: string; encoded: Uint8Array }>();

/**
 * Lists the revoked certificates, unless the reader has the same ones.
 * @param sorted returns the same array until a record changes
 */
export function revokedListing(sorted: () => readonly RevokedCertificate[]): Route {
  return {
    method: "GET",
    path: CA_PATH.revokedCertificates,
    handle({ query }) {
      const all = sorted();
      const answer = revokedAnswers.get(all) ?? {
        digest: bytesToHex(revokedDigest(all)),
        encoded: encodeRevokedCertificates(all),
      };
      revokedAnswers.set(all, answer);
      return { body: query.get("unless") === answer.digest ? encodeRevokedCertificates([]) : answer.encoded };
    },
  };
}

/** Serves one page of serial numbers. */
export function serialsListing(pages: RuleStore<DevicePage> | undefined): Route {
  return {
    method: "GET",
    path: `${CA_PATH.serials}/:page`,
    handle: ({ parameters: { page = "" } }) => {
      const found = pages?.find(Number(page));
      if (found !== undefined) return { body: found.encoded };
      throw new HttpError(`this validator has no serial numbers of page ${page.slice(0, 20)}`, {
        status: 404,
        kind: "usage",
        code: "no-serials",
        advice: "The fleet's registrar registers them with `swarmkeep fleet serials`.",
      });
    },
  };
}
