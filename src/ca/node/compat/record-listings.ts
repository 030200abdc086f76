/**
 * The routes from which validators of version 0.3.0 read replicated records. Later versions use those of
 * `replication/serving.ts`.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import type { DevicePage } from "../../core/names/device-page.js";
import { type RevokedCertificate, encodeRevokedCertificates, revokedDigest } from "../../core/revoked-certificates.js";
import type { RuleStore } from "../names/rule-store.js";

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
