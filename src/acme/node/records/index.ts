/**
 * A validator's ACME records (docs/protocol/acme.md, section 5): its folder `acme`, and the routes for other
 * validators.
 */
import { randomInt } from "node:crypto";
import { join } from "node:path";

import { makeFolder } from "../../../base/runtime/atomic-file.js";
import type { ErasingOptions } from "../../../base/runtime/witnessed-time.js";
import { type CalledRoute, expectValidator } from "../../../committee/node/published.js";
import {
  RECORD_KIND,
  RECORD_LIMITS,
  type RecordKind,
  decodeHandoverRequest,
  decodeRecordExchange,
} from "../../core/records.js";
import { decodeAcmeAccount } from "../../core/acme.js";
import { CA_PATH } from "../../../ca/core/paths.js";
import { isRefusal } from "../../../ca/node/issuing/collecting.js";
import type { GrantChecks } from "../grants.js";
import { type Subscriber, type SubscriberChecks, expectSubscriber } from "../subscriber.js";
import { AccountStore } from "./account-store.js";
import { AcmeCertificateStore } from "./certificate-store.js";
import { ACME_FOLDER } from "./folder.js";
import { Handover, type HandoverOptions, type Term } from "./handover.js";
import { Sharing } from "./sharing.js";
import { type Room, type AcmeRecordStore, digestOf } from "./record-store.js";

/** Maximum number of disputed keys (retired by several accounts) looked up after one comparison. */
const DISPUTES_AT_ONCE = 32;

export interface RecordsOptions
  extends
    ErasingOptions,
    Omit<HandoverOptions, "shelves" | "afterComparison">,
    Pick<GrantChecks, "context" | "signatures"> {
  readonly room?: Room;
}

export class AcmeRecords {
  readonly accounts: AccountStore;
  readonly certificates: AcmeCertificateStore;
  readonly sharing: Sharing;
  readonly handover: Handover;
  readonly #options: RecordsOptions;

  private constructor(options: RecordsOptions) {
    const { folder, room, signingStatus } = options;
    this.#options = options;
    this.accounts = new AccountStore(join(folder, ACME_FOLDER.accounts), () => this.checks, room);
    this.certificates = new AcmeCertificateStore(
      join(folder, ACME_FOLDER.certificates),
      () => ({
        ...this.checks,
        groupKey: signingStatus.committee?.keys.ed25519,
        book: this.accounts,
        witnessed: options.witnessed,
      }),
      room,
    );
    const shelves = [this.accounts, this.certificates];
    this.handover = new Handover({ ...options, shelves, afterComparison: () => this.#resolveDisputes() });
    this.sharing = new Sharing({ ...options, ready: () => this.handover.ready() });
  }

  /**
   * Loads the stored accounts and certificates.
   * @throws SwarmkeepError `record-damaged`
   */
  static async open(options: RecordsOptions): Promise<AcmeRecords> {
    for (const name of [ACME_FOLDER.accounts, ACME_FOLDER.certificates]) await makeFolder(join(options.folder, name));
    const records = new AcmeRecords(options);
    await Promise.all([records.accounts.load(), records.certificates.load()]);
    return records;
  }

  get checks(): SubscriberChecks {
    const { context, signingStatus, signatures, nowSeconds } = this.#options;
    const accounts = (): AccountStore => (this.handover.expectReady(), this.accounts);
    return { context, projection: signingStatus.projection, signatures, now: nowSeconds(), accounts };
  }

  /** Verifies an account, and asks the members for one that this validator has missed. @throws as `expectSubscriber` */
  async subscriberOf(account: Uint8Array): Promise<Subscriber> {
    await this.handover.ready();
    try {
      return expectSubscriber(account, this.checks);
    } catch (error) {
      if (!isRefusal(error, "account-unknown")) throw error;
      await this.sharing.lookUp(this.accounts, digestOf(decodeAcmeAccount(account).key), "stranger");
      return expectSubscriber(account, this.checks);
    }
  }

  /**
   * Asks the members about disputed keys. Starts at a random key, so that unresolvable disputes cannot starve others.
   */
  async #resolveDisputes(): Promise<void> {
    const names = this.accounts.takeDisputed();
    const first = randomInt(names.length + 1);
    const chosen = [...names.slice(first), ...names.slice(0, first)].slice(0, DISPUTES_AT_ONCE);
    await Promise.allSettled(chosen.map((name) => this.sharing.share(this.accounts, name)));
  }

  /** Called when a committee takes office, and at each start. */
  begin(term: Term): Promise<void> {
    this.certificates.keepOnly(Number(term.office.generation));
    return this.handover.begin(term);
  }

  get routes(): CalledRoute[] {
    const shelf = (kind: RecordKind): AcmeRecordStore =>
      kind === RECORD_KIND.account ? this.accounts : this.certificates;
    return [
      {
        method: "POST",
        path: CA_PATH.acmeRecord,
        bodyBytes: RECORD_LIMITS.messageBytes,
        handle: async ({ body }) => {
          const exchange = decodeRecordExchange(body);
          return { body: await this.sharing.answer(shelf(exchange.kind), exchange) };
        },
      },
      {
        method: "POST",
        path: CA_PATH.acmeRecords,
        handle: async ({ body }, caller) => {
          const { account } = expectValidator(caller);
          const request = decodeHandoverRequest(body);
          return { body: await this.handover.answer(shelf(request.kind), request, account) };
        },
      },
    ];
  }

  /** Stops replication, and resolves once the last write has finished. */
  async close(): Promise<void> {
    this.sharing.close();
    await this.handover.close();
    await Promise.allSettled([this.accounts.flush(), this.certificates.flush()]);
  }
}
