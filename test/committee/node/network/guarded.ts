/** Calls a route through the table of routes, without a server. */
import { Projection } from "../../../../src/ledger/projection.js";
import type { Answer, Exchange, Route } from "../../../../src/base/net/server.js";
import { guardedRoutes } from "../../../../src/committee/node/network/access.js";
import type { CalledRoute, Caller } from "../../../../src/committee/node/network/caller.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";

/** @param accounts of the committee in office, by seat */
export async function callGuarded(
  route: CalledRoute | undefined,
  exchange: Partial<Exchange>,
  caller: object,
  accounts: ReadonlyMap<number, string> = new Map(),
): Promise<Answer> {
  const status = Object.assign(new SigningStatus(new Projection()), { committee: { accounts } });
  const [guarded] = guardedRoutes([route as CalledRoute], { identify: () => caller as Caller, status });
  return (guarded as Route).handle(exchange as Exchange);
}
