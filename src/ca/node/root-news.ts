/**
 * Tells devices that the root has changed, in the answers that they ask for anyway (docs/protocol/root.md, section
 * 3).
 */
import type { CalledRoute } from "../../committee/node/published.js";
import { ROOTS_HEADER } from "../core/roots/root-history.js";
import type { RootStore } from "./issuing/root-store.js";

export function rootHeaders({ signed }: Pick<RootStore, "signed">): Record<string, string> {
  return signed === undefined ? {} : { [ROOTS_HEADER]: String(signed.sequence) };
}

export function withRootHeaders(routes: readonly CalledRoute[], roots: Pick<RootStore, "signed">): CalledRoute[] {
  return routes.map((route) => ({
    ...route,
    async handle(exchange, caller) {
      const answer = await route.handle(exchange, caller);
      return { ...answer, headers: { ...answer.headers, ...rootHeaders(roots) } };
    },
  }));
}
