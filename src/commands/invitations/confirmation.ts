/** The founder's confirmation of the guests' fingerprints, which makes a stolen invitation useless. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quorumOf } from "../../base/statements/quorum.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { fingerprintOfOffer } from "../../invitation/messages.js";
import type { Arrived } from "../../invitation/reception.js";
import { type Terminal, agrees } from "../../operator/mesh/key-holders.js";
import { describeOutage } from "../../operator/mesh/outage-summary.js";

export function fingerprintsOf(guests: readonly Arrived[]): Record<string, string> {
  return Object.fromEntries(guests.map(({ part, offer }) => [part.name, fingerprintOfOffer(offer)]));
}

function describeGuests(guests: readonly Arrived[], parameters: MeshParameters): string {
  const { n, t } = quorumOf(parameters.committeeSize);
  return [
    "The root CA is about to found a mesh with these members, which cannot be undone:",
    ...guests.map(({ part, offer }) =>
      part.kind === "registrar"
        ? `registrar    ${fingerprintOfOffer(offer)}  ${part.devices} devices in ${part.scope}`
        : `site         ${fingerprintOfOffer(offer)}  ${part.name} at ${part.host}`,
    ),
    `quorum       ${t} of ${n} sign`,
    ...describeOutage(parameters),
    "Ask each guest over another channel for the fingerprint that its own command shows.",
    "",
  ].join("\n");
}

/**
 * Requires that `given` has the fingerprint of each guest, or else the consent of a person at a terminal.
 * @throws SwarmkeepError `not-confirmed`
 */
export async function confirmGuests(
  guests: readonly Arrived[],
  parameters: MeshParameters,
  given: readonly string[] | undefined,
  terminal: Terminal,
): Promise<void> {
  const fingerprints = fingerprintsOf(guests);
  if (given === undefined && terminal.ask !== undefined) {
    terminal.write(describeGuests(guests, parameters));
    if (await agrees(terminal, "Are all fingerprints right?")) return;
  }
  const open = Object.entries(fingerprints).filter(([, fingerprint]) => !given?.includes(fingerprint));
  if (open.length === 0) return;
  const listed = open.map(([name, fingerprint]) => `${name} ${fingerprint}`).join(", ");
  throw new SwarmkeepError(`nothing was signed, since these fingerprints are not confirmed: ${listed}`, {
    kind: "refused",
    code: "not-confirmed",
    advice:
      "Repeat the command at a terminal, or with --confirm and the values that the guests' own commands show. If a guest shows another value, a stranger has used its invitation: add --invite-again NAME.",
    details: { fingerprints: Object.fromEntries(open) },
  });
}
