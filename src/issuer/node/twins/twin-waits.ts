/** Lets requests for a list of the P-256 issuer wait for a newer list, issuer chain or root. */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import type { FileRoute } from "../../../base/net/plain-server.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { LIST_HEADER, chainMark } from "../../../ca/core/x509/list-changes.js";
import { ListWaits } from "../../../ca/node/revocation/list-waits.js";
import { type Roots, rootHeaders } from "../../../ca/node/root-news.js";
import { MAXIMUM_ISSUERS } from "../../core/chain.js";
import type { ChainStore } from "../chain-store.js";
import type { ListFiles } from "./list-files.js";

interface Sources {
  readonly chain: Pick<ChainStore, "current">;
  readonly roots?: Roots;
  readonly clock: Clock;
}

/** Returns the routes of `lists`. Those of complete lists hold requests, and report the chain and the root. */
export function waitingRoutes(lists: ListFiles, { chain, roots = {}, clock }: Sources): FileRoute[] {
  const waits = new BoundedMap<string, ListWaits>(MAXIMUM_ISSUERS);
  const news = (): Record<string, string> => ({
    ...rootHeaders(roots),
    [LIST_HEADER]: chainMark(chain.current()?.encoded ?? new Uint8Array(), nativeSha256),
  });
  return lists.routes.map((route) => ({
    ...route,
    async handle(request) {
      const { name = "" } = request.parameters;
      if (lists.history(name) === undefined) return route.handle(request);
      const state = () => ({ list: lists.history(name), roots: Object.entries(news()).join() });
      await waits.remember(name, () => new ListWaits(state, clock)).untilNews(request);
      const answer = await route.handle(request);
      return { ...answer, headers: { ...answer.headers, ...news() } };
    },
  }));
}
