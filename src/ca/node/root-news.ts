/**
 * Tells devices that the root or the cross-certificate has changed, in the answers that they ask for anyway
 * (docs/protocol/root.md, section 3).
 */
import type { CalledRoute } from "../../committee/node/published.js";
import { CROSS_HEADER, ROOTS_HEADER, crossMark } from "../core/roots/root-history.js";
import type { RootStore } from "./issuing/root-store.js";

type Roots = Partial<Pick<RootStore, "signed" | "repeatedCross">>;

export function rootHeaders({ signed, repeatedCross }: Roots): Record<string, string> {
  return {
    ...(signed && { [ROOTS_HEADER]: String(signed.sequence) }),
    ...(repeatedCross && { [CROSS_HEADER]: crossMark(repeatedCross) }),
  };
}

export function withRootHeaders(routes: readonly CalledRoute[], roots: Roots): CalledRoute[] {
  return routes.map((route) => ({
    ...route,
    async handle(exchange, caller) {
      const answer = await route.handle(exchange, caller);
      return { ...answer, headers: { ...answer.headers, ...rootHeaders(roots) } };
    },
  }));
}
