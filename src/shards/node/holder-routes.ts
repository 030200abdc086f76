/** HTTP routes of a shard holder: a validator or a gateway-class device (docs/protocol/shards.md, section 8). */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { SHARD_PATH } from "../core/paths.js";
import { encodeShardAnswer } from "../core/messages.js";
import {
  type CalledRoute,
  type Caller,
  type CallerOptions,
  expectCertifiedDevice,
  expectRecentRevocations,
} from "../../committee/node/published.js";
import type { Holding } from "./holding.js";
import { RootRequests } from "./root-requests.js";
import { signedBy } from "./signed-request.js";

/** Limit of a delivery in bytes. */
const DELIVERY_BODY_BYTES = 1 << 20;

/** Devices are identified by the handshake or their signature; the registrar signs its requests. */
export function holderRoutes(holding: Holding, calling: CallerOptions): CalledRoute[] {
  const give = async (request: Uint8Array, caller: Caller): Promise<{ readonly body: Uint8Array }> => {
    const device = expectCertifiedDevice(caller);
    expectRecentRevocations(calling);
    return { body: encodeShardAnswer(await holding.give(request, device)) };
  };
  const requests = new RootRequests(calling);
  return [
    {
      method: "POST",
      path: SHARD_PATH.shards,
      handle: ({ body }, caller) => give(body, caller),
    },
    {
      method: "POST",
      path: SHARD_PATH.signed,
      handle: async ({ body, peer }) => {
        const { request, caller } = signedBy(calling, body, peer.channelBinding);
        return give(request, caller);
      },
    },
    {
      method: "POST",
      path: SHARD_PATH.delivery,
      bodyBytes: DELIVERY_BODY_BYTES,
      handle: async ({ body }) => ({ body: encodeCbor(await holding.take(body)) }),
    },
    {
      method: "POST",
      path: SHARD_PATH.sample,
      handle: async ({ body }) => ({ body: encodeShardAnswer(await holding.show(body)) }),
    },
    {
      method: "POST",
      path: SHARD_PATH.rootRequest,
      handle: ({ body }) => {
        requests.add(body);
        return { body: encodeCbor(null) };
      },
    },
    {
      method: "POST",
      path: SHARD_PATH.rootRequests,
      handle: ({ body }) => ({
        body: encodeShardAnswer({ shards: requests.collect(holding.registrarRequest(body)), count: 0, bytes: 0 }),
      }),
    },
  ];
}
