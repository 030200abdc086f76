/** The founder's confirmation of the guests' fingerprints, which makes a stolen invitation useless. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { quotedText } from "../../base/statements/text.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { confirmed } from "../../invitation/guest-list.js";
import type { Site } from "../../invitation/invitation.js";
import { fingerprintOfOffer } from "../../invitation/messages.js";
import type { Arrived } from "../../invitation/reception.js";
import { describeOutage } from "../../operator/mesh/outage-summary.js";
import { type Terminal, agrees } from "../shared/terminal.js";

function fingerprintsOf(guests: readonly Arrived[]): Record<string, string> {
  return Object.fromEntries(guests.map(({ part, offer }) => [part.name, fingerprintOfOffer(offer)]));
}

function describeGuests(guests: readonly Arrived[], parameters: MeshParameters): string {
  const { n, t } = quorumOf(parameters.committeeSize);
  return [
    "The root CA is about to found a mesh with these members, which cannot be undone:",
    ...guests.map(({ part, offer }, i) =>
      part.kind === "registrar"
        ? `registrar    ${fingerprintOfOffer(offer)}  ${part.devices} devices in ${part.scope}`
        : `${i < n ? "site   " : "reserve"}      ${fingerprintOfOffer(offer)}  ${part.name} at ${(part as Site).host}`,
    ),
    `quorum       ${t} of ${n} sign`,
    "hosts        each validator can get certificates for its host, and for all names below it",
    ...describeOutage(parameters),
    "Ask each guest over another channel for the fingerprint that its own command shows.",
    "",
  ].join("\n");
}

/**
 * Requires that `given` has exactly the fingerprints of the guests, or else the consent of a person at a terminal.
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
  // A value without a guest shows that somebody else has taken its place, even if that one's value was given too.
  const unmatched = given?.filter((value) => !Object.values(fingerprints).includes(value)) ?? [];
  if (open.length + unmatched.length === 0) return;
  const faults = [
    ...(open.length === 0
      ? []
      : [`these fingerprints are not confirmed: ${open.map((entry) => entry.join(" ")).join(", ")}`]),
    ...(unmatched.length === 0 ? [] : [`no guest has ${unmatched.map(quotedText).join(", ")}`]),
  ];
  throw new SwarmkeepError(`nothing was signed, since ${faults.join(", and ")}`, {
    kind: "refused",
    code: "not-confirmed",
    advice:
      "Repeat the command at a terminal, or with --confirm and the values that the guests' own commands show. If a guest shows another value, a stranger has used its invitation: first run the command once with --invite-again NAME.",
    details: { fingerprints: Object.fromEntries(open), unmatched },
  });
}

/**
 * Keeps a founder who has confirmed a stranger, and then repeats the command with the right values, from going on.
 * @throws SwarmkeepError `guest-confirmed`
 */
export function expectSameFingerprints(guests: readonly Arrived[], given: readonly string[]): void {
  const fingerprints = Object.entries(fingerprintsOf(guests));
  const other = fingerprints.find(([, fingerprint]) => !given.includes(fingerprint));
  if (other !== undefined) throw confirmed(`the fingerprint ${other[1]} of ${other[0]}`);
  if (new Set(given).size > fingerprints.length) throw confirmed("the number of fingerprints");
}
