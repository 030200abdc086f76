/** Checks that the mesh has a candidate for every seat, without which no handover begins. */
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { MeshStatus } from "../../operator/mesh/mesh-status.js";
import { type Finding, warning } from "./finding.js";

/** Accounts that `eligibleAmong` takes at once. */
const AT_ONCE = 256;

export async function checkCandidates(
  { contracts: { registry, rotation } }: MeshLedger,
  { members, office, parameters }: Pick<MeshStatus, "members" | "office" | "parameters">,
): Promise<Finding[]> {
  if (office === undefined || parameters.epochSeconds === 0n) return [];
  const seats = Number(await rotation.seats());
  const active = members.flatMap(({ account, state }) => (state === "active" ? [account] : []));
  let eligible = 0;
  for (let first = 0; first < active.length && eligible < seats; first += AT_ONCE) {
    const bits = await registry.eligibleAmong(active.slice(first, first + AT_ONCE));
    eligible += bits.toString(2).replaceAll("0", "").length;
  }
  if (eligible >= seats) return [];
  return [
    warning(
      "registration",
      `only ${eligible} candidates are eligible for ${seats} seats, so no handover begins and the committee keeps its shares`,
      "Admit a validator with `swarmkeep mesh admit`, or reduce the seats with `swarmkeep mesh resize`.",
    ),
  ];
}
