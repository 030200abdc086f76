/** Routes by which a registrar learns how many pre-shared keys a validator has, and sends the missing keys. */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import type { CalledRoute, MemberHost, SigningStatus } from "../../../committee/node/published.js";
import { encodeKeyCounts } from "../../core/messages.js";
import { CA_PATH } from "../../core/paths.js";
import type { PskStore } from "./psk-store.js";

export interface PskRouteOptions extends Pick<MemberHost, "limited"> {
  readonly psk: PskStore;
  /** This validator's account. */
  readonly account: string;
  readonly signingStatus: SigningStatus;
  readonly nowSeconds: () => number;
}

export function pskRoutes({ psk, account, signingStatus, nowSeconds, limited }: PskRouteOptions): CalledRoute[] {
  return [
    {
      method: "POST",
      path: CA_PATH.preSharedKeys,
      bodyBytes: 1 << 20,
      handle: async (exchange) => {
        limited(exchange);
        return { body: encodeCbor(await psk.take(exchange.body, signingStatus, nowSeconds(), account)) };
      },
    },
    {
      method: "GET",
      path: `${CA_PATH.preSharedKeys}/:registrar`,
      handle: ({ parameters }) => ({ body: encodeKeyCounts(psk.countsOf(parameters["registrar"] ?? "")) }),
    },
  ];
}
