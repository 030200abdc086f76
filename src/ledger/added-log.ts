/**
 * Updates a stored ledger state after an AttestationLog contract was added to the mesh file. The state cannot simply be
 * rebuilt: all members add the contract at the same time, so none has a signed snapshot that covers it, and their nodes
 * may have pruned the mesh's old events.
 */
import { eventDecoder } from "./events.js";
import type { Places } from "./places.js";
import type { Projection } from "./projection.js";
import type { LedgerSource } from "./source.js";
import { provenWords } from "./state-check.js";
import { ATTESTATION_SLOTS } from "./attestation-slots.js";
import { bitsOf } from "./storage-layout.js";

/**
 * Applies the log's policy changes up to block `through`, following each change's link to the block of the previous
 * change. No other events can exist yet, because they need the signature of a committee that already follows the log.
 * @returns false if the committee has already used the log, in which case its members have a snapshot that covers it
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
  // The loop also visits the blocks that it adds to the set.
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
