/**
 * Converts events of the key ceremony for the state machine (src/committee/core/ceremony), and fetches and checks dealings.
 */
import { ZeroAddress } from "ethers";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import type { GroupName } from "../../../base/crypto/group.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { seatsOf, type CeremonyEvent as EngineEvent } from "../../core/ceremony/events.js";
import { type DealingMesh, type DealingShape, dealingBytes, shapeOf } from "../../../ledger/dealing.js";
import { LedgerError } from "../../../ledger/errors.js";
import { g1Bytes } from "../../../ledger/points.js";
import type { CeremonyEvent } from "../../../ledger/projection.js";
import type { LedgerSource } from "../../../ledger/source.js";

/** Cache size, chosen to exceed the number of ceremonies that a projection retains. */
const OPEN_CEREMONIES = 16;

export class CeremonyFeed {
  readonly #source: LedgerSource;
  readonly #mesh: DealingMesh;
  readonly #shapes = new BoundedMap<bigint, DealingShape>(OPEN_CEREMONIES);
  readonly #dealings: Map<string, Uint8Array>;

  /** @param dealings the dealings that the projection already holds, which need not be fetched */
  constructor(source: LedgerSource, mesh: DealingMesh, dealings = new Map<string, Uint8Array>()) {
    this.#dealings = dealings;
    this.#source = source;
    this.#mesh = mesh;
  }

  /**
   * Converts the next event; `CeremonyStarted` of its ceremony must have been converted before.
   * @throws LedgerError of `readDealing`
   */
  async translate(event: CeremonyEvent): Promise<EngineEvent> {
    const { ceremony } = event.args;
    if (event.name === "CeremonyStarted") {
      const shape = shapeOf(event);
      this.#shapes.set(ceremony, shape);
      return { name: event.name, ceremony, ...shape };
    }
    const of = { ceremony, attempt: Number(event.args.attempt) };
    switch (event.name) {
      case "Invited": {
        const accounts = event.args.accounts.map((account) => (account === ZeroAddress ? undefined : account));
        return { name: event.name, ...of, accounts, deadline: Number(event.args.deadline) };
      }
      case "Accepted": {
        const key = g1Bytes(event.args.key);
        return { name: event.name, ...of, account: event.args.account, key };
      }
      case "Seated":
        return { name: event.name, ...of, accounts: event.args.accounts, deadline: Number(event.args.deadline) };
      case "Dealt": {
        const bytes = await dealingBytes(this.#dealings, this.#source, this.#mesh, event, this.#shapeOf(ceremony));
        return {
          name: event.name,
          ...of,
          dealer: Number(event.args.dealer),
          dealing: bytes,
          ephemeralHash: fromHex0x(event.args.ephemeralHash),
          g1Hash: fromHex0x(event.args.g1Hash),
          edHash: fromHex0x(event.args.edHash),
          sealedRoot: fromHex0x(event.args.sealedRoot),
        };
      }
      case "Dealings":
        return { name: event.name, ...of, dealt: seatsOf(event.args.dealt), deadline: Number(event.args.deadline) };
      case "ComplaintUpheld":
      case "ComplaintRefuted": {
        const { dealer, receiver, defect } = event.args;
        const names = { dealer: Number(dealer), receiver: Number(receiver), defect: groupOf(defect) };
        return { name: event.name, ...of, ...names };
      }
      case "CommitmentMalformed": {
        const { dealer, defect, index } = event.args;
        return { name: event.name, ...of, dealer: Number(dealer), defect: groupOf(defect), index: Number(index) };
      }
      case "Closed": {
        const { counted, qualifiedHash, deadline } = event.args;
        const hash = fromHex0x(qualifiedHash);
        return { name: event.name, ...of, counted: seatsOf(counted), qualifiedHash: hash, deadline: Number(deadline) };
      }
      case "Acknowledged": {
        const { receiver, outcomeHash } = event.args;
        return { name: event.name, ...of, receiver: Number(receiver), outcomeHash: fromHex0x(outcomeHash) };
      }
      case "AttemptFailed":
        return { name: event.name, ...of };
      case "Activated": {
        const { generation, epoch, outcomeHash } = event.args;
        return { name: event.name, ...of, generation, epoch, outcomeHash: fromHex0x(outcomeHash) };
      }
    }
  }

  #shapeOf(ceremony: bigint): DealingShape {
    const shape = this.#shapes.get(ceremony);
    if (shape === undefined) {
      throw new LedgerError("bad-log", `ceremony ${ceremony} has an event before its start`, { ceremony });
    }
    return shape;
  }
}

function groupOf(defect: bigint): GroupName {
  return defect === 0n ? "g1" : "ed25519";
}
