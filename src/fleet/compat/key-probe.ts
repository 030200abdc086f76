/** Members before 0.4.0 cannot count their channel keys, so the registrar tries the keys themselves. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { KeyedBatch } from "../channel-keys/keyed-batch.js";
import { storedKeys } from "../channel-keys/member-keys.js";
import type { KeyMember } from "../channel-keys/members.js";

interface Probed {
  readonly keyed: KeyedBatch;
  readonly member: KeyMember;
}

/**
 * Checks a member that is too old to report its key counts, by TLS handshakes with the batch's first and last channel
 * key. This detects a lost upload, but not keys in between that another member has overwritten.
 */
async function probe(
  { keyed: { batch }, member }: Probed,
  sealer: Sealer | undefined,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  if (sealer === undefined) {
    throw new SwarmkeepError("a member before Swarmkeep 0.4.0 does not count its channel keys", {
      kind: "environment",
      code: "members-outdated",
      advice: "Run `swarmkeep fleet list`, which tries the keys themselves.",
    });
  }
  const keys = [...((await storedKeys(batch, sealer, member.account)) ?? [])];
  try {
    for (const [position, key] of keys.filter((_, i) => i === 0 || i === keys.length - 1)) {
      if (!(await member.accepts(batch.facts.base + position, key, signal))) return 0;
    }
    return keys.length;
  } finally {
    for (const [, key] of keys) key.fill(0);
  }
}

/** Returns the number of a batch's keys that such a member has, or why that is unknown. */
export function probedKeys(
  holding: Probed,
  sealer: Sealer | undefined,
  signal: AbortSignal,
): Promise<{ held: number } | { error: unknown }> {
  return probe(holding, sealer, signal).then(
    (held) => ({ held }),
    (error: unknown) => ({ error }),
  );
}
