/** The routes and topics of all requests that go through one member. */
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import type { CalledRoute, FrostTopics } from "../../../committee/node/published.js";
import { partialRoute, relayedTopic } from "./relaying.js";
import { renewalJudge, renewalRoute } from "./renewing.js";
import { type SmallDeviceOptions, smallDeviceJudge } from "./small-device-signer.js";
import { smallDeviceRoute } from "./small-devices.js";

export function relayedTopics(options: SmallDeviceOptions): FrostTopics {
  return {
    [FROST_KIND.renewal]: relayedTopic(renewalJudge(options)),
    [FROST_KIND.smallDevice]: relayedTopic(smallDeviceJudge(options)),
  };
}

export function relayedRoutes(options: SmallDeviceOptions): CalledRoute[] {
  const judges = { renewal: renewalJudge(options), smallDevice: smallDeviceJudge(options) };
  return [renewalRoute(options), smallDeviceRoute(options), partialRoute(options.signingStatus, judges)];
}
