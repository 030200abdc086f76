/**
 * Brings a stored state up to date with a log of attestation records that the mesh file did not name then. All members
 * meet this case at once, so no snapshot of the swarm has the log, and their nodes may lack the history of the mesh.
 */
import { eventDecoder } from "./events.js";
import type { Places } from "./places.js";
import type { Projection } from "./projection.js";
import type { LedgerSource } from "./source.js";
import { provenWords } from "./state-check.js";
import { ATTESTATION_SLOTS } from "./attestation-slots.js";
import { bitsOf } from "./storage-layout.js";

/**
 * Applies the changes of policies up to block `through`, each of which names the block of the previous one. Every other
 * event of the log needs a signature of the swarm, and so of members that follow it.
 * @returns false if the swarm has used the log: its members then have a snapshot with it
 * @throws LedgerError
 */
export async function adoptAddedLog(
  { projection, source, places }: { projection: Projection; source: LedgerSource; places: Places },
  address: string,
  through: number,
): Promise<boolean> {
  const ids = [...projection.fleets.keys()];
  const { head, decisions, policy } = ATTESTATION_SLOTS;
  const slots = [head[0], decisions, ...ids.map((id) => policy(id)[0])];
  const [batches = 0n, decided = 0n, ...policies] = await provenWords(source, address, slots, await source.finalised());
  if (bitsOf(batches, 0n, 64n) !== 0n || decided !== 0n) return false;
  const decode = eventDecoder({ ...places.first.addresses, attestations: address });
  const eventsIn = async (block: number) => (await source.logs([address], block, block)).map(decode);
  const found = new Map<number, Awaited<ReturnType<typeof eventsIn>>>();
  const blocks = new Set(policies.map((word) => Number(bitsOf(word, 64n, 64n))));
  // A set is iterated with the entries that are added meanwhile.
  for (const block of blocks) {
    if (block === 0) continue;
    const events = await eventsIn(block);
    if (events.length === 0) return false;
    if (block <= through) found.set(block, events);
    for (const event of events) if (event.name === "PolicyChanged") blocks.add(Number(event.args.previousBlock));
  }
  for (const [, events] of [...found].sort(([a], [b]) => a - b)) for (const event of events) projection.apply(event);
  return true;
}
