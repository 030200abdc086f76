/**
 * Routes on which registrars send rules on host names and pages of values to validators, and on which these are read
 * (docs/protocol/est.md, sections 5 and 6).
 */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Exchange } from "../../../base/net/server.js";
import { CA_PATH } from "../../core/paths.js";
import type { HostNameRule } from "../../core/names/host-name-rule.js";
import {
  MAXIMUM_DEVICE_PAGES_LENGTH,
  type DevicePage,
  decodeDevicePages,
  type PageKind,
  SERIALS,
} from "../../core/names/device-page.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import { serialsListing } from "../compat/record-listings.js";
import type { RuleStore } from "./rule-store.js";

export interface HostNameRouteOptions {
  readonly book: RuleStore<HostNameRule>;
  readonly pages: ReadonlyMap<PageKind, RuleStore<DevicePage>>;
  /** @throws HttpError 429 for too many requests */
  readonly limited: (exchange: Exchange) => void;
}

export function hostNameRoutes({ book, pages, limited }: HostNameRouteOptions): CalledRoute[] {
  return [
    {
      method: "POST",
      path: CA_PATH.hostNames,
      handle: async (exchange) => {
        limited(exchange);
        const { issued } = await book.take(exchange.body);
        book.store.expectEffective(exchange.body);
        return { body: encodeCbor(issued) };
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
    ...[...pages].map(([{ path }, ofKind]): CalledRoute => ({
      method: "POST",
      path,
      bodyBytes: MAXIMUM_DEVICE_PAGES_LENGTH,
      handle: async (exchange) => {
        limited(exchange);
        for (const page of decodeDevicePages(exchange.body)) {
          await ofKind.take(page);
          ofKind.store.expectEffective(page);
        }
        return { body: encodeCbor(null) };
      },
    })),
    serialsListing(pages.get(SERIALS)),
  ];
}
