/**
 * Routes on which registrars send rules on host names to validators, and validators get them from each other
 * (docs/protocol.md, section 14.5).
 */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Exchange } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import type { HostNameBook, RuleChecks } from "./host-name-book.js";

export interface HostNameRouteOptions {
  readonly book: HostNameBook;
  readonly checks: () => RuleChecks;
  /** @throws HttpError 429 for too many requests */
  readonly limited: (exchange: Exchange) => void;
}

export function hostNameRoutes({ book, checks, limited }: HostNameRouteOptions): CalledRoute[] {
  return [
    {
      method: "POST",
      path: CA_PATH.hostNames,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor((await book.take(exchange.body, checks())).issued) };
      },
    },
    {
      method: "GET",
      path: `${CA_PATH.hostNames}/:fleet`,
      handle: ({ parameters: { fleet = "" } }) => {
        const found = book.find(Number(fleet));
        if (found !== undefined) return { body: found.encoded, maximumAge: 1 };
        throw new HttpError(`this validator has no rule on host names of fleet ${fleet.slice(0, 20)}`, {
          status: 404,
          kind: "usage",
          code: "no-host-names",
          advice: "Without a rule, requests with other host names are refused; `swarmkeep fleet host-names` sets one.",
        });
      },
    },
  ];
}
