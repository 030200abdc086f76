/**
 * Routes on which registrars send rules on host names and pages of values to validators, and on which these are read
 * (docs/protocol/est.md, sections 5 and 6).
 */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { HttpError } from "../../../base/net/error-body.js";
import { CA_PATH } from "../../core/paths.js";
import type { HostNameRule } from "../../core/names/host-name-rule.js";
import {
  MAXIMUM_DEVICE_PAGES_LENGTH,
  PAGE_DEVICES,
  type DevicePage,
  decodeDevicePages,
  type PageKind,
} from "../../core/names/device-page.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import { type UploadOptions, type Uploaded, batchUploads } from "./batch-uploads.js";
import type { RuleStore } from "./rule-store.js";

export interface HostNameRouteOptions extends UploadOptions {
  readonly book: RuleStore<HostNameRule>;
  readonly pages: ReadonlyMap<PageKind, RuleStore<DevicePage>>;
}

export function hostNameRoutes({ book, pages, projection, limited }: HostNameRouteOptions): CalledRoute[] {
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
    ...[...pages].map(([{ path }, ofKind]) => pageRoute(path, ofKind, { projection, limited })),
  ];
}

function pageRoute(path: string, pages: RuleStore<DevicePage>, options: UploadOptions): CalledRoute {
  const admit = batchUploads(options);
  const take = async (body: Uint8Array): Promise<Uploaded | undefined> => {
    let first: DevicePage | undefined;
    for (const encoded of decodeDevicePages(body)) {
      const page = await pages.take(encoded);
      pages.store.expectEffective(encoded);
      first ??= page;
    }
    return first && { fleetId: first.fleetId, index: first.page * PAGE_DEVICES };
  };
  return {
    method: "POST",
    path,
    bodyBytes: MAXIMUM_DEVICE_PAGES_LENGTH,
    handle: async (exchange) => {
      await admit(exchange, () => take(exchange.body));
      return { body: encodeCbor(null) };
    },
  };
}
