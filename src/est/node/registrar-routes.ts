/** Routes on a validator's main port by which registrars upload one-time codes, factory keys and host names. */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { hostNameRoutes } from "../../ca/node/names/host-name-routes.js";
import type { EstService } from "./service.js";
import type { CalledRoute } from "../../committee/node/published.js";
import type { IssuingHost } from "../../ca/node/issuing/issuing.js";

/** Size limit in bytes of a list of codes. */
const LIST_BODY_BYTES = 1 << 20;

export function estRegistrarRoutes(est: EstService, limited: IssuingHost["limited"]): CalledRoute[] {
  return [
    {
      method: "POST",
      path: CA_PATH.enrolmentCodes,
      bodyBytes: LIST_BODY_BYTES,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await est.codes.take(exchange.body)) };
      },
    },
    est.factory.route(),
    ...hostNameRoutes({
      book: est.hostNames,
      pages: est.naming.pages,
      limited,
    }),
  ];
}
