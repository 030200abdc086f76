/** Announces a validator on the local networks that its settings name (docs/protocol/local-network.md). */
import type { Endpoint } from "../base/net/endpoint.js";
import type { Offer } from "../base/net/mdns/announcing.js";
import type { Link } from "../base/net/mdns/links.js";
import type { Logger } from "../base/runtime/log.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { ValidatorSettings } from "./settings.js";

/**
 * Announces the validator by multicast DNS. Problems with an interface are logged and do not stop the validator.
 * @param server the address on which the validator's API listens
 * @returns a function that withdraws the announcement
 */
export async function announceValidator(
  { announce: interfaces = [], endpoint }: ValidatorSettings,
  { meshId, server, log }: { readonly meshId: Uint8Array; readonly server: Endpoint; readonly log: Logger },
): Promise<() => Promise<void>> {
  if (interfaces.length === 0) return async () => undefined;
  const { keepAnnounced } = await import("../base/net/mdns/announcing.js");
  const offer = ({ name, address }: Link): Offer => {
    if (["::", address].includes(server.host) || (server.host === "0.0.0.0" && !address.includes(":"))) {
      return { service: { meshId, role: "validator", port: server.port, endpoint } };
    }
    throw new SwarmkeepError(`the validator listens on ${server.host}, not on ${address} of ${name}`, {
      kind: "usage",
      code: "not-on-interface",
      advice: "Run `swarmkeep validator init` with --listen on that address or on [::], or with another --announce.",
    });
  };
  const stop = new AbortController();
  const ended = keepAnnounced(
    {
      interfaces,
      offer,
      onEvent: ({ event, ...fields }) =>
        event === "failed"
          ? log.warn(fields, "not announced on a local network")
          : log.info(fields, `${event} on a local network`),
    },
    stop.signal,
  );
  return () => {
    stop.abort();
    return ended;
  };
}
