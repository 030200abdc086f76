/** Routes of the mesh certificate and the revocation lists, as expected by RFC 5280 (section 4.2.1.13) and caches. */
import type { FileRequest, FileRoute } from "../../../base/net/plain-server.js";
import type { Answer } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { BRIEF, SINCE, encodeListChanges } from "../../core/x509/list-changes.js";
import { changesSince } from "./list-history.js";
import { type FileName, type PublishedFile, type X509Files, entityTag } from "./x509-files.js";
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

/** Returns 304 for an unchanged file (RFC 9110, section 13.2.2: the entity tag takes precedence over the date). */
export function fileAnswer(
  file: Omit<PublishedFile, "tbs" | "number">,
  type: string,
  conditions: FileRequest["conditions"],
): Answer {
  const { ifNoneMatch, ifModifiedSince } = conditions;
  const { content, etag, modified, until } = file;
  // A cache that is cut off may keep the file until it expires (RFC 5861, section 4).
  const spare = until - seconds(systemClock) - MAXIMUM_AGE - 1;
  const headers = {
    etag,
    "last-modified": new Date(1000 * modified).toUTCString(),
    expires: new Date(1000 * until).toUTCString(),
    "cache-control": `public, max-age=${MAXIMUM_AGE}${spare > 0 ? `, stale-if-error=${spare}` : ""}`,
  };
  const isKnown =
    ifNoneMatch === undefined
      ? ifModifiedSince !== undefined && Date.parse(ifModifiedSince) >= 1000 * modified
      : namesTag(ifNoneMatch, etag);
  if (isKnown) return { status: 304, body: new Uint8Array(), type, headers };
  return { body: content, type, headers };
}

function namesTag(ifNoneMatch: string, etag: string): boolean {
  return ifNoneMatch.split(",").some((tag) => [etag, "*"].includes(tag.trim().replace(/^W\//, "")));
}

/** Returns only the changes of a list if the request names the list that its client has. */
export function fileOrChanges(file: PublishedFile, type: string, { query, conditions }: FileRequest): Answer {
  const since = query.get(SINCE);
  if (since === undefined || file.history === undefined) return fileAnswer(file, type, conditions);
  const changes = changesSince(file.history, since);
  const isLeftOut = changes.length > BRIEF_BYTES && query.has(BRIEF);
  return cacheableAnswer(isLeftOut ? encodeListChanges(null) : changes, conditions);
}

/** Returns CBOR that clients verify themselves, so that any cache may store and revalidate it. */
export function cacheableAnswer(
  body: Uint8Array,
  { ifNoneMatch = "" }: FileRequest["conditions"],
  maximumAge = MAXIMUM_AGE,
): Answer {
  const headers = { etag: entityTag(body), "cache-control": `public, max-age=${maximumAge}` };
  if (namesTag(ifNoneMatch, headers.etag)) return { status: 304, body: new Uint8Array(), headers };
  return { body, type: "application/cbor", headers };
}
