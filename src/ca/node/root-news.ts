/**
 * Tells devices that the root, the cross-certificate or the company chain has changed, in the answers that they ask for anyway
 * (docs/protocol/root.md, section 3).
 */
import type { CalledRoute } from "../../committee/node/published.js";
import { precedenceOfVersion } from "../core/roots/document-kinds.js";
import { COMPANY_HEADER, CROSS_HEADER, ROOTS_HEADER, crossMark } from "../core/roots/root-history.js";
import type { RootStore } from "./issuing/root-store.js";

export type Roots = Partial<Pick<RootStore, "signed" | "repeatedCross" | "company">>;

export function rootHeaders({ signed, repeatedCross, company }: Roots): Record<string, string> {
  const chain = company?.current();
  return {
    ...(signed && { [ROOTS_HEADER]: String(signed.sequence) }),
    ...(repeatedCross && { [CROSS_HEADER]: crossMark(repeatedCross) }),
    ...(chain && { [COMPANY_HEADER]: String(precedenceOfVersion(chain, chain.sequence)) }),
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
