/** Reads the used serials and signed certificates that the other members of a committee have recorded. */
import { ZeroAddress } from "ethers";

import type { Office } from "../../../ledger/projection.js";
import { type Quorum, quorumOf } from "../../../base/statements/quorum.js";
import { seatOf } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import { RecordReader, type RecordSource, type Round } from "../../record/merging.js";
import {
  type HandoverRequest,
  MAXIMUM_PAGE_BYTES,
  decodeRecordPage,
  encodeHandoverRequest,
} from "../../record/pages.js";
import type { HandoverOptions } from "./handover.js";

export type FellowOptions = Pick<HandoverOptions, "connect" | "account" | "clock" | "office" | "signal">;

export class FellowMembers {
  readonly quorum: Quorum;
  readonly #options: FellowOptions;
  readonly #accounts: ReadonlyMap<number, string>;
  readonly #reader: RecordReader;

  /** @param committee by default the one in office */
  constructor(options: FellowOptions, { committee }: Office = options.office) {
    this.#options = options;
    this.#accounts = new Map(
      committee.flatMap((member, i) => (member === ZeroAddress ? [] : [[i + 1, member] as const])),
    );
    this.#reader = new RecordReader(options.clock);
    this.quorum = quorumOf(committee.length);
  }

  /** Asks each member once for the first page of a range. @param own this member as a further source */
  async read(request: Omit<HandoverRequest, "ceremony">, own?: RecordSource): Promise<Round> {
    const { connect, account, office, signal } = this.#options;
    const ownSeat = seatOf(this.#accounts, account);
    const peers = connect(this.#accounts, ownSeat);
    const others = [...this.#accounts].filter(([seat]) => seat !== ownSeat);
    const sources = others.map(([seat, name]): RecordSource => ({
      name,
      async read(range) {
        const body = encodeHandoverRequest({ ...request, ...range, ceremony: Number(office.ceremony) });
        const page = await peers.post(seat, CA_PATH.records, body, signal, { maximumAnswerBytes: MAXIMUM_PAGE_BYTES });
        return decodeRecordPage(page, request.table, range);
      },
    }));
    const { n, f } = this.quorum;
    return this.#reader
      .round(own ? [...sources, own] : sources, request, { f, needed: n - f, signal })
      .finally(() => peers.close());
  }
}
