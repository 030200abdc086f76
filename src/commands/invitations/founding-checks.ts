/** The checks of `mesh create` that take the place of a founder who reads files. */
import { join } from "node:path";

import { endpointHosts } from "../../base/net/endpoint.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { hostTexts } from "../../ca/core/names/validator-hosts.js";
import type { NodeFolder } from "../../chain/node-folder.js";
import { type ChainNode, UNIQUE } from "../../chain/roster.js";
import { type MeshParameters, parseParameters } from "../../committee/client/parameters.js";
import { confirmed } from "../../invitation/guest-list.js";
import { FOUNDER } from "../../invitation/invitation.js";
import type { Arrived } from "../../invitation/reception.js";
import { parametersPath } from "../../operator/mesh/operator-folder.js";

/** Refuses what the roster or the genesis would refuse after the confirmation. @throws SwarmkeepError `guest-twice` */
export function expectDistinct(guests: readonly Pick<Arrived, "offer">[], own: NodeFolder): void {
  const parties: (ChainNode & { readonly account?: string })[] = [
    { name: FOUNDER, ...own.identity },
    ...guests.map(({ offer }) => ({ ...offer.node, account: offer.account })),
  ];
  for (const field of [...UNIQUE, "account"] as const) {
    for (const party of parties) {
      const first = parties.find((other) => other[field] === party[field]) ?? party;
      if (first === party) continue;
      throw new SwarmkeepError(`nothing was signed, since ${first.name} and ${party.name} have the same ${field}`, {
        kind: "refused",
        code: "guest-twice",
        advice:
          "For an endpoint, one of them repeats its command with another --chain-listen. Otherwise use --invite-again.",
        details: { names: [first.name, party.name], field },
      });
    }
  }
}

/** @throws SwarmkeepError `guest-confirmed` if the folder's root was created for another outage or number of seats */
export async function expectSameParameters(data: string, wanted: MeshParameters): Promise<void> {
  const path = parametersPath({ folder: { file: (...names) => join(data, ...names) } });
  const content = await readIfPresent(path);
  const kept = content && parseParameters(decodeText(content), path);
  if (kept && kept.headLifetimeSeconds !== wanted.headLifetimeSeconds) throw confirmed("--survive-outage");
  if (kept && kept.committeeSize !== wanted.committeeSize) throw confirmed("the number of seats");
}

/**
 * A validator registers its own address, and can then get certificates for that host and all names below it. Nobody is
 * asked again before the root certifies those hosts, so they have to be the confirmed ones.
 * @throws SwarmkeepError `unknown-hosts`
 */
export function expectInvitedHosts(hosts: readonly string[], sites: readonly Pick<Arrived, "offer">[]): void {
  const invited = hostTexts(endpointHosts(sites.map(({ offer }) => offer.node.endpoint)));
  const unknown = hosts.filter((host) => !invited.includes(host));
  if (unknown.length === 0) return;
  throw new SwarmkeepError(
    `the group keys were not certified: a validator has registered ${unknown.join(", ")}, which no invitation names`,
    {
      kind: "refused",
      code: "unknown-hosts",
      advice:
        "If validators may get certificates for these hosts, run `swarmkeep mesh certify`, and repeat this command.",
      details: { hosts: unknown },
    },
  );
}
