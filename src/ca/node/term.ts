/**
 * The CA in a term of office. A member takes over the records of the previous committee and makes the heads of the
 * revocation list; every validator fetches those that it lacks.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { blockTime } from "../../ledger/block-time.js";
import type { PostEvery } from "../../committee/client/running-costs.js";
import { type FrostResult, decodeFrostResult } from "../../committee/core/member-messages.js";
import {
  type CalledRoute,
  type Committee,
  type DaemonHost,
  type FinalisedBlock,
  type FrostTopics,
  type MemberHost,
  type TermHooks,
  expectValidator,
  registeredPeers,
  seatOf,
} from "../../committee/node/published.js";
import { groupKeysOf } from "../client/roots/ledger-roots.js";
import { CA_PATH } from "../core/paths.js";
import type { Inheritance } from "./issuing/inheritance.js";
import { CarriedSerials } from "./revocation/carried-serials.js";
import { type ListsToFollow, meshLists } from "./revocation/followed-lists.js";
import { Following, type FollowingOptions } from "./revocation/follower.js";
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
  /** Adds another issuer's CRLs to those that this validator fetches. */
  followLists(lists: ListsToFollow): void;
  /** Fetches lists from the committee of the stored ledger state until a term begins, for a start without a ledger. */
  followRemembered(): void;
  /** Executes the steps of a block. */
  advance(finalised: FinalisedBlock): Promise<void>;
}

export function caTerm(
  { folder, projection, clock, witnessed, log }: DaemonHost,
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
  // A new entry may be that of a single certificate, whose record this validator needs for the CRLs that it will sign.
  const lists = [meshLists(files, () => void replication.refresh())];
  function startFollowing(
    committee: FollowingOptions["committee"] & Pick<Committee, "accounts">,
    isInOffice: boolean,
    origin = times.start,
  ): void {
    const peers = registeredPeers(projection, committee.accounts, seatOf(committee.accounts, member.account), channel);
    const isLate = isInOffice && (heads.newest?.head.issued ?? 0) >= times.since;
    following = new Following({ ...common, committee, lists, isInOffice, isLate, peers, clock, start: origin });
    void following.run();
  }
  async function takeSignature(result: FrostResult): Promise<void> {
    term().expectOffice();
    await maker?.frost.take(result);
  }
  return {
    takeSignature,
    followLists: (more) => void lists.push(more),
    followRemembered() {
      const { office, genesis } = projection;
      const keys = office && groupKeysOf(projection, Number(office.generation));
      if (office === undefined || genesis === undefined || keys === undefined) return;
      const { anchor: externalAad, revocations } = context.separators;
      // The stored state may have keys that were replaced, whose lists must not displace the stored ones.
      const head = heads.newestBy({ externalAad, revocations, keys }, checks)?.head;
      if (head === undefined) return;
      const accounts = new Map(office.committee.map((account, i) => [i + 1, account]));
      const committee = { generation: Number(office.generation), epoch: Number(office.epoch), keys, accounts };
      startFollowing(committee, false, head.issued - head.number * Number(genesis.parameters.tickSeconds));
    },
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
          carried: new CarriedSerials({
            path: folder.file("crl-serials.bin"),
            binding: [seat.committee.keys.bls, context.separators.revocations],
            log,
          }),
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
        startFollowing(seat.committee, true);
        return { ...maker.frost.topics, ...topics };
      },
      follow(committee) {
        replication.begin(start);
        startFollowing(committee, false);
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
