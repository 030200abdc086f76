/**
 * The CA in a term of office. A member takes over the records of the previous committee and makes the heads of the
 * revocation list; other validators fetch them.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { blockTime } from "../../ledger/block-time.js";
import type { PostEvery } from "../../committee/client/running-costs.js";
import { type FrostResult, decodeFrostResult } from "../../committee/core/member-messages.js";
import {
  type CalledRoute,
  type DaemonHost,
  type FinalisedBlock,
  type FrostTopics,
  type MemberHost,
  type TermHooks,
  expectValidator,
} from "../../committee/node/published.js";
import { CA_PATH } from "../core/paths.js";
import type { Inheritance } from "./issuing/inheritance.js";
import { Following } from "./revocation/follower.js";
import { HeadMaker } from "./revocation/heads.js";
import type { RevokedStore } from "./revocation/revoked-store.js";
import type { Replication, TermStart } from "./replication/replication.js";
import type { Stores } from "./stores.js";

export interface CaTermOptions {
  readonly stores: Pick<Stores, "issued" | "heads" | "files" | "listPath" | "roots">;
  readonly inheritance: Inheritance;
  readonly revoked: RevokedStore;
  readonly replication: Replication;
  /** Messages that a member signs on others' request, in addition to the objects that are due at ticks. */
  readonly topics: FrostTopics;
  /** Interval at which scheduled heads are posted to the ledger; 0 for none. */
  readonly postEvery: PostEvery;
}

export interface CaTerm {
  readonly hooks: TermHooks;
  /** Has a warning for health checks while the CRL is full. */
  readonly lists: { readonly warning: string | undefined };
  /** Routes for the other members. */
  readonly routes: readonly CalledRoute[];
  /** Stores a signature that another member has collected. @throws as `expectOffice` and `FrostObjects.take` */
  takeSignature(result: FrostResult): Promise<void>;
  /** Executes the steps of a block. */
  advance(finalised: FinalisedBlock): Promise<void>;
}

export function caTerm(
  { projection, clock, witnessed, log }: DaemonHost,
  member: MemberHost,
  options: CaTermOptions,
): CaTerm {
  const { context, signingStatus, source, sender, channel, checks, term } = member;
  const { stores, inheritance, revoked, replication, topics, postEvery } = options;
  const { heads, files, listPath } = stores;
  const common = { context, projection, heads, listPath, checks, log };
  /**
   * Set by `prepare`. Replication begins afterwards, when this validator has stopped signing for the previous
   * committee.
   */
  let start: TermStart;
  /** Set by `prepare`: the times from which ticks are counted, and at which the term began. */
  let times: { readonly start: number; readonly since: number };
  let maker: HeadMaker | undefined;
  let following: Following | undefined;
  async function takeSignature(result: FrostResult): Promise<void> {
    term().expectOffice();
    await maker?.frost.take(result);
  }
  return {
    takeSignature,
    lists: {
      get warning() {
        return maker?.frost.warning;
      },
    },
    hooks: {
      async prepare({ office, before, time, holdsSeat }) {
        times = { start: await blockTime(projection, source, projection.genesis?.blockNumber ?? 0), since: time };
        const age = Math.max(0, (signingStatus.finalised?.timestamp ?? time) - time);
        start = { office, age, isDisputed: before?.isDisputed === true };
        return inheritance.begin(office, before, time, holdsSeat);
      },
      serve(seat) {
        replication.begin(start);
        maker = new HeadMaker({
          ...common,
          ...seat,
          since: times.since,
          issued: stores.issued,
          inheritance,
          revoked,
          replication,
          signingStatus,
          source,
          sender,
          files,
          roots: stores.roots,
          clock,
          postEvery,
        });
        return { ...maker.frost.topics, ...topics };
      },
      follow(committee) {
        replication.begin(start);
        following = new Following({ ...common, committee, channel, start: times.start });
      },
      leave() {
        maker?.close();
        following?.close();
        [maker, following] = [undefined, undefined];
      },
    },
    routes: [
      ...replication.routes,
      ...revoked.routes,
      {
        method: "GET",
        path: `${CA_PATH.revokedCertificates}/:digest`,
        handle: ({ parameters }) => {
          term().expectOffice();
          return { body: (maker as HeadMaker).frost.agreement.proposal(parameters["digest"] ?? "") };
        },
      },
      {
        method: "POST",
        path: CA_PATH.crlReport,
        handle: async ({ body }) => {
          term().expectOffice();
          return { body: await (maker as HeadMaker).frost.report(body) };
        },
      },
      {
        method: "POST",
        path: CA_PATH.frostResult,
        handle: async ({ body }) => {
          await takeSignature(decodeFrostResult(body));
          return { body: encodeCbor(null) };
        },
      },
      {
        method: "POST",
        path: CA_PATH.counters,
        handle: ({ body }, caller) => {
          const { account } = expectValidator(caller);
          return { body: inheritance.answer(body, account) };
        },
      },
      {
        method: "POST",
        path: CA_PATH.records,
        handle: async ({ body }, caller) => {
          const { account } = expectValidator(caller);
          return { body: await inheritance.serveRange(body, account) };
        },
      },
    ],
    async advance(finalised) {
      replication.sweep(witnessed(finalised.timestamp));
      if (term().speaking !== undefined) await maker?.advance(finalised);
      following?.advance(finalised);
    },
  };
}
