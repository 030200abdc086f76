/**
 * The fields of a provisioning file and of `gateway.json` from which a first trust bundle has to follow. All are
 * optional: older files lack them.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import * as v from "../../../base/encoding/schema.js";
import type { GroupKeys } from "../../../base/encoding/signatures.js";
import type { GenerationTrust } from "../../../committee/core/succession.js";
import type { DeliveredTrust } from "./delivered-trust.js";

const KEYS = { bls: v.bytes(48), ed25519: v.bytes(32) };

/** The schemas of the fields. */
export const DELIVERED_TRUST = {
  registry: v.optional(v.bytes(20)),
  revocationList: v.optional(v.bytes(20)),
  groupKeys: v.optional(
    v.pipe(
      v.object({ generation: v.integer(), ...KEYS, former: v.optional(v.object({ ...KEYS, since: v.integer() })) }),
      v.transform(({ generation, former, ...keys }): GenerationTrust => {
        if (former === undefined) return { generation, keys };
        const { since, ...before } = former;
        return { generation, keys, former: { generation: generation - 1, keys: before, since } };
      }),
    ),
  ),
};

/** Returns the fields for JSON. */
export function formatDeliveredTrust({ registry, revocationList, groupKeys }: DeliveredTrust): object {
  const texts = ({ bls, ed25519 }: GroupKeys) => ({ bls: bytesToHex(bls), ed25519: bytesToHex(ed25519) });
  const former = groupKeys?.former && { ...texts(groupKeys.former.keys), since: groupKeys.former.since };
  return {
    registry: registry && toHex0x(registry),
    revocationList: revocationList && toHex0x(revocationList),
    groupKeys: groupKeys && { generation: groupKeys.generation, ...texts(groupKeys.keys), former },
  };
}
