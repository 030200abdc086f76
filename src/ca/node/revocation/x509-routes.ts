/** Routes of the mesh certificate and the revocation lists, as expected by RFC 5280 (section 4.2.1.13) and caches. */
import type { FileRequest, FileRoute } from "../../../base/net/plain-server.js";
import type { Answer, Route } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { FileName, PublishedFile, X509Files } from "./x509-files.js";

const PLACES: readonly { readonly path: string; readonly name: FileName; readonly type: string }[] = [
  { path: CA_PATH.authority, name: "authority", type: "application/pkix-cert" },
  { path: CA_PATH.crl, name: "crl", type: "application/pkix-crl" },
  { path: CA_PATH.deltaCrl, name: "deltaCrl", type: "application/pkix-crl" },
];

/** Lifetime in caches in seconds, independent of the file's validity: an urgent head may follow at any tick. */
const MAXIMUM_AGE = 10;

/** Routes on the TLS port. */
export function x509Routes(files: X509Files): Route[] {
  return fileRoutes(files).map((route) => ({ ...route, method: "GET" }));
}

/** Routes also on the plain port, since the files are signed. */
export function fileRoutes(files: X509Files): FileRoute[] {
  return PLACES.map(({ path, name, type }) => ({
    path,
    handle: ({ conditions }) => {
      const file = files.get(name);
      if (file !== undefined) return fileAnswer(file, type, conditions);
      throw new SwarmkeepError(`there is no ${path} yet`, {
        kind: "network",
        code: "no-head",
        advice:
          "It is signed with a revocation head, once the root CA has certified the group keys; try again in a few seconds.",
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
  const headers = {
    etag,
    "last-modified": new Date(1000 * modified).toUTCString(),
    expires: new Date(1000 * until).toUTCString(),
    "cache-control": `public, max-age=${MAXIMUM_AGE}`,
  };
  const isKnown =
    ifNoneMatch === undefined
      ? ifModifiedSince !== undefined && Date.parse(ifModifiedSince) >= 1000 * modified
      : ifNoneMatch.split(",").some((tag) => [etag, "*"].includes(tag.trim().replace(/^W\//, "")));
  if (isKnown) return { status: 304, body: new Uint8Array(), type, headers };
  return { body: content, type, headers };
}
