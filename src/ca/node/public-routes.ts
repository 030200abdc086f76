/**
 * Routes of the trust bundle, the revocation head and the CRLs. Clients verify these themselves, so mirrors may serve
 * them too.
 */
import { indexParameter } from "../../base/net/parameters.js";
import { tlsNeeded } from "../../base/net/plain-connections.js";
import type { FileRequest, FileRoute } from "../../base/net/plain-server.js";
import type { Route } from "../../base/net/server.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { CommitmentAnswer } from "../../committee/core/api.js";
import type { SigningStatus } from "../../committee/node/published.js";
import { AHEAD, encodeIntroduction, messagesAhead } from "../core/ahead.js";
import { FROM } from "../core/bundle-from.js";
import { encodeSignedDrlHead } from "../core/drl.js";
import { CA_PATH } from "../core/paths.js";
import { LIST_HEADER } from "../core/x509/list-changes.js";
import { getsRootHistory } from "./roots/first-root.js";
import { currentBundle } from "./issuing/bundle.js";
import type { IssuingHost } from "./issuing/issuing.js";
import { expectUnexpiredList } from "./revocation/list-expiry.js";
import { ListWaits } from "./revocation/list-waits.js";
import { cacheableAnswer, fileRoutes } from "./revocation/x509-routes.js";
import { rootHeaders } from "./root-news.js";
import type { Stores } from "./stores.js";

type Member = Pick<IssuingHost["issuing"], "signingStatus" | "nowSeconds">;
type BundleStores = Pick<Stores, "files" | "listPath" | "roots">;

/** Long enough for another member to collect the signature if the first one is absent, and for a handover. */
const CRL_WAIT = { steps: 60, milliseconds: 250 } as const;

/**
 * Delays a response while the CRL has expired but a valid head exists. After an outage the new CRL follows the first
 * head within seconds, and clients would otherwise get an error.
 */
async function awaitDueCrl({ heads, files }: Pick<Stores, "heads" | "files">, clock: Clock): Promise<void> {
  const isDue = (now: number): boolean =>
    (files.get("crl")?.until ?? Infinity) <= now && now < (heads.newest?.head.expires ?? 0);
  for (let step = 0; step < CRL_WAIT.steps && isDue(seconds(clock)); step++) await clock.sleep(CRL_WAIT.milliseconds);
}

/**
 * Returns the routes of the revocation head, the CRLs and the mesh certificate. Their answers report changes of the
 * root.
 */
export function revocationRoutes(
  { heads, files, roots }: Pick<Stores, "heads" | "files" | "roots">,
  clock = systemClock,
): FileRoute[] {
  const head: FileRoute = {
    path: CA_PATH.drlHead,
    handle() {
      if (heads.newest !== undefined) return cacheableAnswer(encodeSignedDrlHead(heads.newest), 1);
      throw new SwarmkeepError("there is no signed revocation head yet", {
        kind: "network",
        code: "no-head",
        advice: "Try again in a few seconds.",
      });
    },
  };
  const waits = new ListWaits(
    () => ({ list: files.get("crl")?.history, roots: Object.entries(rootHeaders(roots)).join() }),
    clock,
  );
  return [head, ...fileRoutes(files)].map((route) => ({
    ...route,
    async handle(request) {
      if (route.path === CA_PATH.deltaCrl) expectUnexpiredList(files.get("deltaCrl"), clock);
      if (route.path === CA_PATH.crl) {
        await awaitDueCrl({ heads, files }, clock);
        await waits.untilNews(request);
        expectUnexpiredList(files.get("crl"), clock);
      }
      const answer = await route.handle(request);
      const mark = route.path === CA_PATH.crl && { [LIST_HEADER]: "1" };
      return { ...answer, headers: { ...answer.headers, ...mark, ...rootHeaders(roots) } };
    },
  }));
}

function bundleFor(member: Member, stores: BundleStores, request: FileRequest): Promise<Uint8Array> {
  const history = getsRootHistory(request.query, stores.roots, member.nowSeconds()) ? stores.roots.signed : undefined;
  const from = request.query.has(FROM) ? indexParameter(request.query.get(FROM), "generation") : undefined;
  return currentBundle(member.signingStatus.projection, stores, history, from);
}

/** Returns the trust bundle's route for the plain HTTP port. Unlike `bundleRoute`, it adds no FROST commitments. */
export function plainBundleRoute(member: Member, stores: BundleStores): FileRoute {
  return {
    path: CA_PATH.bundle,
    handle: async (request) => cacheableAnswer(await bundleFor(member, stores, request)),
  };
}

/** Returns the trust bundle's route for the main port and the EST port, where CoAP gateways learn of root changes. */
export function bundleRoute(member: Member, stores: BundleStores): Route {
  const [{ files }, plain] = [stores, plainBundleRoute(member, stores)];
  return {
    method: "GET",
    path: CA_PATH.bundle,
    async handle(request) {
      const ahead = request.query.get(AHEAD);
      if (ahead === undefined) return plain.handle(request);
      if (request.peer.isPlain === true) throw tlsNeeded(`${CA_PATH.bundle}?${AHEAD}`);
      const first = getsRootHistory(request.query, stores.roots, member.nowSeconds())
        ? undefined
        : files.get("firstAuthority");
      return {
        // The response must not be cached, since its FROST commitments can be used only once.
        headers: { "cache-control": "no-store" },
        body: encodeIntroduction({
          bundle: request.query.get("bundle") === "none" ? undefined : await bundleFor(member, stores, request),
          authority: (first ?? files.get("authority"))?.content,
          ahead: commitmentsFor(member.signingStatus, messagesAhead(ahead)),
        }),
      };
    },
  };
}

/** Returns the route of the committee list, which is served even if there is no valid bundle. */
export function committeeListRoute({ listPath }: Pick<Stores, "listPath">): Route {
  return {
    method: "GET",
    path: CA_PATH.committeeList,
    async handle() {
      const body = await readIfPresent(listPath, 32_768);
      if (body !== undefined) return { body };
      throw new SwarmkeepError("the committee has not signed its list yet", {
        kind: "network",
        code: "no-committee",
        advice: "Try again in a few seconds.",
      });
    },
  };
}

/** Returns commitments for a device that is about to enrol; none from a validator that cannot sign now. */
function commitmentsFor(signingStatus: SigningStatus, count: number): readonly CommitmentAnswer[] {
  try {
    const { signer } = signingStatus.inOffice();
    return Array.from({ length: count }, () => signer.commitAhead("stranger"));
  } catch (error) {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  }
}
