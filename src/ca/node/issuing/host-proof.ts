/**
 * Proof that a member serves the host that its certificate will name. The registry accepts any endpoint, and the root's
 * constraints do not say whose a host is. A failed proof refuses the certificate and never changes it, so signers of all
 * versions build the same bytes, and a member that copies an endpoint takes nothing from its owner.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { openConnection } from "../../../base/net/connection.js";
import { isLoopback, parseEndpoint } from "../../../base/net/endpoint.js";
import { refused } from "../../../base/statements/errors.js";
import type { Contact } from "../../../ledger/members.js";

/** Less than the 5 s for which the requesting member waits, so that it learns the reason. */
const TIMEOUT_MILLISECONDS = 4_000;

/**
 * Concurrent requests share one handshake. Otherwise a member that copies an endpoint could make each signer use up the
 * connections that the endpoint's owner allows it.
 */
const running = new WeakMap<object, Promise<void>>();

/**
 * Checks that the registered TLS key answers at the registered endpoint. Shared names and loopback belong to nobody.
 * @param named the hosts in the certificate
 * @throws SwarmkeepError `host-unproven`
 */
export async function expectOwnHost(
  contact: Pick<Contact, "endpoint" | "tlsPin">,
  named: MemberHosts,
  shared: readonly string[] = [],
  open = openConnection,
): Promise<void> {
  if (named.ip.length === 0 && named.dns.every((name) => shared.includes(name))) return;
  const endpoint = parseEndpoint(contact.endpoint);
  if (isLoopback(endpoint.host)) return;
  const trust = { kind: "pin", pin: fromHex0x(contact.tlsPin) } as const;
  const handshake =
    running.get(contact) ??
    open(endpoint, trust, AbortSignal.timeout(TIMEOUT_MILLISECONDS), undefined, "direct")
      .then((connection) => connection.close())
      .finally(() => running.delete(contact));
  running.set(contact, handshake);
  try {
    await handshake;
  } catch {
    // The cause is withheld, since it would let a member scan the ports of other operators' hosts from inside.
    throw refused(
      "host-unproven",
      `the member's TLS key does not answer at its registered endpoint ${contact.endpoint}`,
      "Open that port to the other validators, or register your own host with `swarmkeep validator init --endpoint`.",
    );
  }
}
