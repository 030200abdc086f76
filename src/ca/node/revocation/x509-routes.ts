/** Routes of the mesh certificate and the revocation lists, as expected by RFC 5280 (section 4.2.1.13) and caches. */
import { entityTag } from "../../../base/net/caching.js";
import type { FileRequest, FileRoute } from "../../../base/net/plain-server.js";
import type { Answer } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { BRIEF, SINCE, encodeListChanges } from "../../core/x509/list-changes.js";
import { changesSince } from "./list-history.js";
import type { FileName, PublishedFile, X509Files } from "./x509-files.js";
import { seconds, systemClock } from "../../../base/runtime/clock.js";

const PLACES: readonly { readonly path: string; readonly name: FileName; readonly type: string }[] = [
  { path: CA_PATH.authority, name: "authority", type: "application/pkix-cert" },
  { path: CA_PATH.link, name: "link", type: "application/pkix-cert" },
  { path: CA_PATH.crl, name: "crl", type: "application/pkix-crl" },
  { path: CA_PATH.deltaCrl, name: "deltaCrl", type: "application/pkix-crl" },
];

/** Lifetime in caches in seconds, independent of the file's validity: an urgent head may follow at any tick. */
const MAXIMUM_AGE = 10;
/** A device waits at several validators, and fetches longer changes from only one of them. */
const BRIEF_BYTES = 4_096;

/** These routes are also served over plain HTTP, since the files are signed. */
export function fileRoutes(files: X509Files): FileRoute[] {
  return PLACES.map(({ path, name, type }) => ({
    path,
    handle: (request) => {
      const file = files.get(name);
      if (file !== undefined) return fileOrChanges(file, type, request);
      throw new SwarmkeepError(`there is no ${path} yet`, {
        kind: "network",
        code: "no-head",
        advice:
          name === "deltaCrl"
            ? `A new mesh signs its first delta CRL with its seventh scheduled revocation head. Use ${CA_PATH.crl} until then.`
            : "It is signed with a revocation head, once the root CA has certified the group keys; try again in a few seconds.",
      });
    },
  }));
}

export type ServedFile = Pick<PublishedFile, "content" | "etag" | "until">;

/** Lets caches keep a file for a few seconds, and mirrors that are cut off until it expires, but neither beyond that. */
export function fileAnswer({ content, etag, until }: ServedFile, type: string): Answer {
  // Caches count whole seconds.
  const left = until - seconds(systemClock) - 1;
  // A copy of a file that is served although it has expired is no worse than the file.
  const maximumAge = left < 0 ? MAXIMUM_AGE : Math.min(MAXIMUM_AGE, left);
  return { body: content, type, etag, maximumAge, staleSeconds: left - maximumAge };
}

/** Returns only the changes of a list if the request names the list that its client has. */
export function fileOrChanges(file: PublishedFile, type: string, { query }: FileRequest): Answer {
  const since = query.get(SINCE);
  if (since === undefined || file.history === undefined) return fileAnswer(file, type);
  const changes = changesSince(file.history, since);
  const isLeftOut = changes.length > BRIEF_BYTES && query.has(BRIEF);
  return cacheableAnswer(isLeftOut ? encodeListChanges(null) : changes);
}

/** Returns CBOR that clients verify themselves, so that any cache may store and revalidate it. */
export function cacheableAnswer(body: Uint8Array, maximumAge = MAXIMUM_AGE): Answer {
  return { body, etag: entityTag(body), maximumAge };
}
