/** Four members with their twins' modules in one process. The issuers have plain keys, and sign what three members build. */
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { subjectPublicKeyInfo } from "../../../../src/base/encoding/public-key-info.js";
import { Projection } from "../../../../src/ledger/projection.js";
import type { Exchange, ServerCredentials } from "../../../../src/base/net/server.js";
import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { makeFolder } from "../../../../src/base/runtime/atomic-file.js";
import type { DataFolder } from "../../../../src/base/runtime/data-folder.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError, refused } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { CertifiedIssuer, IssuerChain } from "../../../../src/issuer/core/chain.js";
import type { FleetIssuer } from "../../../../src/issuer/core/fleet-issuer.js";
import { signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import type { IssuerKind, IssuerTopic } from "../../../../src/issuer/node/signing.js";
import { type TwinsOptions, type TwinsPart, openTwins } from "../../../../src/issuer/node/twins/index.js";
import type { IssuingHost } from "../../../../src/ca/node/issuing/issuing.js";
import { type CertificateFacts, entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { FROST_KIND, type FrostResult } from "../../../../src/committee/core/member-messages.js";
import type { CalledRoute, DaemonHost } from "../../../../src/committee/node/published.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { ledgerEvent, registerFleet } from "../../../ledger/support/events.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { NOW, identify, makeCrossCertificate, makeRoot, meshId, trust } from "../../../ca/core/fixtures.js";
import { authority, issuerKey, madeTwins } from "../../core/made-twins.js";
import { withoutHandover } from "../../../ca/node/replication/without-handover.js";

export const made = await madeTwins(NOW);
export const cross = await makeCrossCertificate(await makeRoot(), { crlUrl: authority.crlUrl });
const SEATS = [1, 2, 3, 4];

export interface Member {
  readonly seat: number;
  readonly folder: DataFolder;
  readonly part: TwinsPart;
  readonly originals: X509Files;
  readonly topics: Map<IssuerKind, IssuerTopic>;
  /** Credentials of its P-256 port, the newest last. */
  readonly shown: ServerCredentials[];
}

export class TwinWorld {
  readonly clock = new FakeClock(1000 * NOW);
  readonly projection = new Projection();
  readonly members: Member[] = [];
  /** Entries, or ends of issuers, that signers have added to their record. */
  readonly marks = new Set<string | number>();
  /** Each order of a signature. */
  readonly orders: { owner: number; kind: IssuerKind; issuer: number }[] = [];
  /** Seats that neither order nor answer. */
  readonly away = new Set<number>();
  /** Lists that members build from the ledger. */
  readonly lists: Uint8Array[] = [];
  chain: IssuerChain | undefined = made.chain;
  choice: Partial<FleetIssuer> | undefined;
  /** Seats that have not received `choice`. */
  readonly uninformed = new Set<number>();
  /** Seats that will ask the others for their choices. */
  readonly learning = new Set<number>();
  generation = 1;
  hasShares = true;
  own = { key: {}, chain: [made.originals.member, cross] };
  #block = 1;
  readonly #ends: (() => unknown)[] = [];

  static async open(): Promise<TwinWorld> {
    const world = new TwinWorld();
    const parameters = { certificatePeriodSeconds: 3_600n, headLifetimeSeconds: 900n };
    world.apply("anchor", "GenesisAccepted", { meshId: toHex0x(meshId), parameters });
    identify(world.projection, await makeRoot());
    world.apply("anchor", "KeysCertified", { generation: 1n, certificate: toHex0x(cross) });
    registerFleet(world.projection, { fleetId: 1, base: 0, count: 100_000 });
    const { account: bytes, key } = made.fields.member;
    const account = toHex0x(bytes);
    const contact = {
      tlsPin: toHex0x(sha256(subjectPublicKeyInfo(key))),
      endpoint: "127.0.0.1:1",
      scope: "",
      blsKey: {},
    };
    world.apply("registry", "ValidatorAdmitted", { account, operator: account });
    world.apply("registry", "ValidatorRegistered", { account, stake: 1n, ...contact });
    for (const seat of SEATS) await world.start(seat, await scratchFolder());
    return world;
  }

  apply(contract: string, name: string, args: object): void {
    this.projection.apply(ledgerEvent(contract, name, args, { blockNumber: (this.#block += 1) }));
  }

  /** Puts a device on the revocation list. */
  list(event: "Revoked" | "Held", index: number): void {
    const word = Math.floor(index / 256)
      .toString(16)
      .padStart(8, "0");
    const mask = (1n << BigInt(index % 256)).toString(16).padStart(64, "0");
    this.apply("revocations", event, { entries: `0x${word}${mask}`, reason: 1n });
  }

  member(seat: number): Member {
    return this.members[seat - 1] as Member;
  }

  /** Starts a member, or starts it again from its folder. */
  async start(seat: number, path = this.member(seat).folder.path): Promise<Member> {
    const { clock } = this;
    await makeFolder(path);
    const folder = { path, file: (...names: string[]) => join(path, ...names) } as DataFolder;
    const signingStatus = new SigningStatus(this.projection);
    Object.assign(signingStatus, { signer: { seat }, silence: undefined, doubts: () => undefined });
    Object.defineProperties(signingStatus, {
      finalised: { get: () => ({ number: this.#block, timestamp: seconds(clock) }) },
      committee: {
        get: () => ({ generation: this.generation, keys: trust.keys, quorum: quorumOf(4), accounts: new Map() }),
      },
    });
    const issuing = {
      signingStatus,
      issued: {
        certificates: {
          mark: (index: number, facts: CertificateFacts, end?: number) =>
            this.marks.add(end ?? entryOfFacts(index, facts)),
        },
      },
      prover: { prove: async () => undefined },
      checks: { device: nativeSignatures },
      nowSeconds: () => seconds(clock),
    };
    const peers = {
      seats: SEATS.filter((other) => other !== seat),
      get: async (to: number) => this.member(to).originals.get("crl")?.content,
      post: async (to: number, route: string, body: Uint8Array) => {
        if (this.away.has(to)) throw new Error("away");
        return (await this.ask(to, route, body)).body;
      },
    };
    const signing = { committee: signingStatus.committee, peers };
    const [originals, topics] = [await X509Files.open(folder), new Map<IssuerKind, IssuerTopic>()];
    const options = {
      originals,
      chain: { current: () => this.chain },
      replication: withoutHandover(async () => this.learning.add(seat)),
      fleets: {
        ofDevice: () => (this.uninformed.has(seat) ? undefined : this.choice),
      },
      own: Object.defineProperty({}, "credentials", { get: () => this.own }),
      takeOriginal: (result: FrostResult) => this.#takeOriginal(originals, result),
      signing: {
        register: (kind: IssuerKind, topic: IssuerTopic) => topics.set(kind, topic),
        usable: () => (this.hasShares && !this.away.has(seat) ? (this.chain?.issuers ?? []) : []),
        sign: (kind: IssuerKind, request: Uint8Array, _: AbortSignal, number: number) =>
          this.#sign(seat, kind, request, number),
      },
    };
    const part = await openTwins(
      { folder, clock, log: silentLogger, atEnd: (step: () => void) => this.#ends.push(step) } as unknown as DaemonHost,
      { issuing, term: () => ({ expectOffice: () => ({ peers, signing }) }) } as unknown as IssuingHost,
      options as unknown as TwinsOptions,
    );
    return (this.members[seat - 1] = { seat, folder, part, originals, topics, shown: [] });
  }

  /** Sends a request to a member's route. */
  async ask(seat: number, path: string, body: Uint8Array = new Uint8Array(), parameters = {}) {
    const route = this.member(seat).part.routes.find((one) => one.path === path) as CalledRoute;
    const caller = { kind: "validator", account: "peer" } as Parameters<CalledRoute["handle"]>[1];
    return route.handle({ body, parameters, query: new Map() as Exchange["query"] } as Exchange, caller);
  }

  close(): void {
    for (const end of this.#ends) end();
  }

  async #takeOriginal(files: X509Files, { kind, number, signature }: FrostResult): Promise<void> {
    const isDelta = kind === FROST_KIND.deltaCrl;
    const list = this.lists.map(decodeCrl).find((one) => one.number === number && (one.base !== undefined) === isDelta);
    if (list === undefined)
      throw refused("statement-unknown", "this member has no such head", "Try again in a moment.");
    if (!equalBytes(list.signature, signature))
      throw refused("bad-head-signature", "the signature is forged", "Have the swarm sign it.");
    await files.put(isDelta ? "deltaCrl" : "crl", signedBySwarm(list.tbs, signature));
  }

  async #sign(owner: number, kind: IssuerKind, request: Uint8Array, number: number) {
    this.orders.push({ owner, kind, issuer: number });
    const issuer = this.chain?.issuers.find((one) => one.number === number) as CertifiedIssuer;
    const signers = [...new Set([owner, ...SEATS])].filter((seat) => !this.away.has(seat)).slice(0, 3);
    if (signers.length < 3) {
      throw new SwarmkeepError("too few members answer", {
        kind: "network",
        code: "issuer-signing-failed",
        advice: "Try again in a moment.",
      });
    }
    const built: Uint8Array[] = [];
    for (const seat of signers)
      built.push(await (this.member(seat).topics.get(kind) as IssuerTopic)(request, issuer, owner));
    const [message] = built as [Uint8Array];
    if (!built.every((one) => equalBytes(one, message))) throw new Error("members built different bytes");
    return { message, signature: issuerKey(number).sign(message), issuer };
  }
}
