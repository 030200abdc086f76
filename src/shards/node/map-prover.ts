/**
 * Proves from the ledger's state, not only from logs, that a shard map is current before this member signs it: an
 * endpoint that hides or invents a rotation, an invalidation or a shortened schedule gets no signature
 * (docs/protocol/ledger.md, section 2; docs/protocol/shards.md, section 5). A map's subject is either a whole fleet
 * or a single device.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { MapVersion } from "../ledger/shard-map-state.js";
import type { VerifiedHeader } from "../../ledger/state-proof.js";

/** Blocks for which a proof is reused: many devices request the same map. */
const FRESH_BLOCKS = 4;
/** Maximum number of stored proofs. */
const CAPACITY = 1_024;

interface Known {
  readonly block: number;
  /** The proven versions: the projection creates a new object when an event changes a version. */
  readonly versions: readonly MapVersion[];
  readonly proof: Promise<void>;
}

/** Checks versions of a shard map against storage proofs under a block's state root. */
type Prove = (versions: readonly MapVersion[], header: VerifiedHeader) => Promise<void>;

export class MapProver {
  readonly #prove: Prove;
  readonly #known = new BoundedMap<string, Known>(CAPACITY);

  constructor(prove: Prove) {
    this.#prove = prove;
  }

  /**
   * Checks a shard map against the ledger's state, or reuses a recent proof of the same versions.
   * @param versions all of one subject according to events, the newest last; at least one
   * @throws LedgerError `bad-proof` if logs and state differ, and errors of reading
   */
  async prove(versions: readonly MapVersion[], header: VerifiedHeader): Promise<void> {
    const [{ fleetId, subject } = { fleetId: 0n, subject: 0n }] = versions;
    const name = `${fleetId}/${subject}`;
    const known = this.#known.get(name);
    if (known !== undefined && header.number - known.block < FRESH_BLOCKS && isSame(known.versions, versions)) {
      return known.proof;
    }
    const proof = this.#prove(versions, header);
    const made: Known = { block: header.number, versions: [...versions], proof };
    this.#known.set(name, made);
    proof.catch(() => {
      if (this.#known.get(name) === made) this.#known.delete(name);
    });
    return proof;
  }
}

function isSame(a: readonly MapVersion[], b: readonly MapVersion[]): boolean {
  return a.length === b.length && a.every((version, i) => version === b[i]);
}
