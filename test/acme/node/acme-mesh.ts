/**
 * Validators that serve ACME in one process, four of them in office. Each has its own records and port; requests between them are calls.
 * A certificate is signed with a whole key once t members have built the same one.
 */
import { X509Certificate, randomBytes } from "node:crypto";
import { Agent } from "node:https";
import { join } from "node:path";

import { getBytes } from "ethers";

import { derivedSecret } from "../../../src/acme/core/derived-credential.js";
import { DER, DerReader } from "../../../src/base/encoding/der.js";
import { toHex0x } from "../../../src/base/encoding/hex.js";
import { meshLabel, scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import { decodeError, encodeError, statusOf } from "../../../src/base/net/error-body.js";
import { overloaded, typed } from "../../../src/base/net/server-errors.js";
import { type Exchange, type RunningServer, startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { type Clock, systemClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { CREDENTIAL_FORM } from "../../../src/acme/core/credential.js";
import { decodeRecordExchange, encodeRecordList } from "../../../src/acme/core/records.js";
import { type CertificateProfile, PROFILES } from "../../../src/ca/core/profiles/profile.js";
import { Naming, type NamingOptions } from "../../../src/ca/node/names/naming.js";
import { hashOfCodeList, encodeEnrolmentCodes } from "../../../src/ca/core/enrolment-codes.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { accountIn } from "../../../src/acme/node/jws.js";
import type { History } from "../../../src/acme/node/records/account-history.js";
import { AcmeRecords, type RecordsOptions } from "../../../src/acme/node/records/index.js";
import { AcmeService, type AcmeServiceOptions } from "../../../src/acme/node/service.js";
import type { CollectionRequest } from "../../../src/ca/node/issuing/collecting.js";
import { IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import type { Caller } from "../../../src/committee/node/published.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { ledgerEvent } from "../../ledger/support/events.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { type NameServer, startNameServer } from "../../e2e/name-server.js";
import { eventually } from "../../e2e/waiting.js";
import { NOW, facts, meshId, p256Holder, signX509 } from "../../ca/core/fixtures.js";
import { BASE, type EstWorld, SCOPE, context, estWorld, registrar } from "../../est/node/est-world.js";
import { type AcmeServer, type AcmeUser, type Binding, type Directory } from "./acme-user.js";

export const DOMAIN = scopeDomain(meshLabel(meshId), SCOPE);
const accountOf = (number: number): string => `0x${String(number).padStart(40, "0")}`;
const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");

/** Returns a credential whose MAC key is derived, as Swarmkeep 0.2.0 made them. */
export function binding({
  index = BASE,
  expiry = NOW + 600,
  scope = SCOPE,
  fleetId = 1,
  by = registrar as Pick<typeof registrar, "signingKey">,
  since = undefined as number | undefined,
} = {}): Binding & {
  credential: Uint8Array;
} {
  const hashes = { codeHash: new Uint8Array(randomBytes(32)), keyHash: new Uint8Array(32) };
  const codes = [{ index, ...hashes, deviceClass: CREDENTIAL_FORM.derived, scope }];
  const values = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
  const signature = getBytes(
    by.signingKey.sign(statementDigest(context.separators.fleets, "EnrolmentCodes", values)).serialized,
  );
  const credential = encodeEnrolmentCodes({ fleetId, expiry, codes, signature });
  return { credential, keyId: base64url(credential), hmacKey: base64url(derivedSecret(credential)) };
}

/** Returns the identifier of a chain's first certificate (RFC 9773, section 4.1). */
export function identifierOf(chain: string): string {
  const { raw } = new X509Certificate(chain);
  const tbs = new DerReader(raw, "certificate").enter(DER.sequence, "content").enter(DER.sequence, "tbs");
  tbs.any();
  // The extension authorityKeyIdentifier, up to its 20 bytes.
  const head = Buffer.from("0603551d23041830168014", "hex");
  const at = raw.indexOf(head) + head.length;
  return `${base64url(raw.subarray(at, at + 20))}.${base64url(tbs.content(DER.integer))}`;
}

export interface Validator extends AcmeServer {
  readonly signingStatus: SigningStatus;
  readonly records: AcmeRecords;
  readonly service: AcmeService;
  readonly folder: string;
  readonly server: RunningServer;
  readonly issued: IssuedStore;
}

/** Returns the records of one validator whose fellow members confirm all that it sends. */
export async function loneRecords({ issuing }: Pick<EstWorld, "issuing">): Promise<AcmeRecords> {
  return AcmeRecords.open({
    ...issuing,
    folder: await scratchFolder(),
    connect: () => ({
      seats: [2, 3, 4],
      post: async (_seat, _path, body) => encodeRecordList(decodeRecordExchange(body).records),
      close: () => undefined,
    }),
    signatures: issuing.checks.device,
    account: accountOf(1),
    clock: systemClock,
    log: silentLogger,
  });
}

export class AcmeMesh {
  /** Validators that get no requests of others. */
  readonly away = new Set<number>();
  /** Replaces what a validator answers to others. */
  readonly lies = new Map<number, (path: string, honest: () => Promise<Uint8Array>) => Promise<Uint8Array>>();
  /** The profile of the fleet at each validator; by default `peer`. */
  readonly profiles = new Map<number, CertificateProfile>();
  /** Serials, hexadecimal. */
  readonly revoked = new Set<string>();
  /** Number of certificates that were signed, and of requests between validators. */
  readonly counts = { signed: 0, asked: 0 };
  readonly agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  readonly #validators = new Map<number, Validator>();
  #members: readonly number[] = [];
  #epoch = 0;
  /** The waits of the validators' handovers, each with the function that ends it. */
  readonly #waits = new Map<() => void, number>();
  readonly #clock: Clock = {
    ...systemClock,
    sleep: (milliseconds, signal) =>
      new Promise((resolve, reject) => {
        this.#waits.set(resolve, milliseconds);
        void systemClock
          .sleep(milliseconds, signal)
          .then(resolve, reject)
          .finally(() => this.#waits.delete(resolve));
      }),
  };

  readonly world: EstWorld;
  readonly names: NameServer;
  readonly folder: string;
  readonly room: RecordsOptions["room"];

  private constructor(world: EstWorld, names: NameServer, folder: string, room: RecordsOptions["room"]) {
    [this.world, this.names, this.folder, this.room] = [world, names, folder, room];
  }

  static async start(room?: RecordsOptions["room"]): Promise<AcmeMesh> {
    const world = await estWorld([1, 2, 3].map((i) => p256Holder(`acme ${i}`)));
    const mesh = new AcmeMesh(world, await startNameServer(), await scratchFolder(), room);
    await mesh.rotate([1, 2, 3, 4]);
    return mesh;
  }

  at(number: number): Validator {
    return this.#validators.get(number) as Validator;
  }

  /** Puts another committee into office. @param awaited members whose handover has ended when it resolves */
  async rotate(members: readonly number[], awaited = members): Promise<void> {
    for (const number of members) if (!this.#validators.has(number)) await this.#open(number);
    this.#members = members;
    const epoch = BigInt(++this.#epoch);
    // The cross-certificate is in service only if it has the keys in office.
    const { bls, ed25519 } = (this.world.signingStatus.committee as { keys: typeof facts.keys }).keys;
    const keys = { blsKey: publicKeyStruct(bls), edKey: toHex0x(ed25519) };
    const office = { generation: 1n, epoch, ceremony: epoch, committee: members.map(accountOf), ...keys };
    // Of several takeovers in one block, only the last one is a term.
    this.world.signingStatus.projection.apply({
      ...ledgerEvent("groupKeys", "OfficeTaken", office),
      blockNumber: this.#epoch,
    });
    for (const number of this.#validators.keys()) this.#follow(number);
    await Promise.all([...this.#validators.keys()].map((number) => this.#begin(number)));
    for (const number of awaited) await this.ready(number);
  }

  ready(number: number): Promise<boolean> {
    return eventually("the handover has ended", () =>
      this.at(number)
        .records.handover.ready()
        .then(() => true),
    );
  }

  /** Ends the waits of handovers that last at least this long, and no longer than `most`. */
  skipWaits(milliseconds: number, most = Infinity): void {
    for (const [end, length] of this.#waits) if (length >= milliseconds && length <= most) end();
  }

  /** Starts a validator again from its folder, on another port. @param meanwhile runs while it is stopped */
  async restart(number: number, meanwhile?: () => Promise<unknown>): Promise<void> {
    await this.#close(number);
    await meanwhile?.();
    await this.#open(number);
    this.#follow(number);
    await this.#begin(number);
  }

  async close(): Promise<void> {
    this.agent.destroy();
    for (const number of this.#validators.keys()) await this.#close(number);
    this.names.close();
    await this.world.close();
  }

  /** Sends a request of one validator to another. */
  async call(from: number, to: number, path: string, body: Uint8Array): Promise<Uint8Array> {
    this.counts.asked++;
    if (this.away.has(to)) throw overloaded(1);
    const { records, service } = this.at(to);
    const honest = async (): Promise<Uint8Array> => {
      if (path === CA_PATH.acmeChallenge) return service.proofs.prove(body).then(() => new Uint8Array());
      const caller = { kind: "validator", account: accountOf(from) } as Caller;
      return (await records.routes.find((route) => route.path === path)?.handle({ body } as Exchange, caller))
        ?.body as Uint8Array;
    };
    return (this.lies.get(to)?.(path, honest) ?? honest()).catch((raised: unknown) => {
      throw decodeError(statusOf(typed(raised)), undefined, encodeError(typed(raised)));
    });
  }

  /** Returns a validator's record of an account. */
  recordOf({ kid }: AcmeUser, number: number): History | undefined {
    return this.at(number).records.accounts.at(accountIn(kid));
  }

  /** Resolves when all members have the same record of an account as validator 1. */
  spread(user: AcmeUser): Promise<boolean> {
    const isSame = (number: number): boolean => this.recordOf(user, number)?.digest === this.recordOf(user, 1)?.digest;
    return eventually("all members have the record", async () => this.#members.every(isSame) || undefined);
  }

  /** Returns what each member would sign for an order, or its error. */
  judge(request: Uint8Array) {
    const asked = { kind: FROST_KIND.acme, number: 0, seat: 1, tlsKey: new Uint8Array(91), request };
    const present = this.#members.filter((number) => !this.away.has(number));
    return Promise.allSettled(present.map(async (number) => this.at(number).service.proofs.topic(asked)));
  }

  async #collect({ slot, encode }: CollectionRequest): Promise<Uint8Array> {
    const verdicts = await this.judge(encode(slot));
    const given = verdicts.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    const same = given.filter(({ message }) => Buffer.compare(message, given[0]?.message as Uint8Array) === 0);
    if (same.length < 3) throw verdicts.find((one) => one.status === "rejected")?.reason;
    for (const { claim } of same) await claim?.();
    this.counts.signed++;
    return signX509(same[0]?.message as Uint8Array);
  }

  #follow(number: number): void {
    const { committee, projection, finalised } = this.world.signingStatus;
    const seat = this.#members.indexOf(number) + 1;
    const accounts = new Map(this.#members.map((member, i) => [i + 1, accountOf(member)]));
    Object.assign(this.at(number).signingStatus, {
      finalised,
      office: projection.office,
      committee: { ...committee, keys: facts.keys, epoch: this.#epoch, accounts },
      signer: seat === 0 ? undefined : { seat },
      silence: undefined,
      doubts: () => undefined,
    });
  }

  #begin(number: number): Promise<void> {
    const { records, signingStatus } = this.at(number);
    const { office, signer } = signingStatus;
    return records.begin({
      office: office as NonNullable<typeof office>,
      time: this.world.now,
      holdsSeat: signer !== undefined,
    });
  }

  async #open(number: number): Promise<void> {
    const { issuing } = this.world;
    const folder = join(this.folder, String(number), "acme");
    const signingStatus = new SigningStatus(issuing.signingStatus.projection);
    const connect: RecordsOptions["connect"] = (accounts, own) => ({
      seats: [...accounts.keys()].filter((seat) => seat !== own),
      post: (seat, path, body) => this.call(number, Number(accounts.get(seat)?.slice(2)), path, body),
      close: () => undefined,
    });
    const records = await AcmeRecords.open({
      ...issuing,
      ...(this.room && { room: this.room }),
      signingStatus,
      folder,
      connect,
      signatures: issuing.checks.device,
      account: accountOf(number),
      clock: this.#clock,
      log: silentLogger,
    });
    const issued = await IssuedStore.open(join(folder, "issued"));
    const revoked = { has: (serial: Uint8Array) => this.revoked.has(Buffer.from(serial).toString("hex")) };
    const settings = { of: () => ({ profile: this.profiles.get(number) ?? PROFILES.peer }) };
    const naming = new Naming({ signingStatus, settings } as unknown as NamingOptions);
    const service = new AcmeService({
      naming: { expectUnlisted: () => undefined, serverProfileOf: (index: number) => naming.serverProfileOf(index) },

      ...issuing,
      signingStatus,
      roots: this.world.roots,
      records,
      issued,
      devices: new TokenBuckets({ perSecond: 100, burst: 100 }),
      revoking: { ...issuing, signingStatus, bls: blstBls, revoked },
      settings: { acmeResolvers: [this.names.endpoint] },
      clock: systemClock,
      office() {
        const { signer, committee } = signingStatus.inOffice();
        return {
          signing: { signer, committee, peers: { seats: [2, 3, 4] } },
          peers: connect(committee.accounts, signer.seat),
        };
      },
      collect: (_signing: unknown, order: CollectionRequest) => this.#collect(order),
    } as unknown as AcmeServiceOptions);
    const base = (): string => `https://127.0.0.1:${server.port}`;
    const server: RunningServer = await startServer({
      port: 0,
      identity: await tlsIdentity(await generateTlsKey()),
      log: silentLogger,
      limits: { eventLoopDelayMilliseconds: Infinity, requestsPerAddress: 100_000 },
      routes: service.routes(base),
    });
    const paths = {
      newNonce: "nonce",
      newAccount: "new-account",
      newOrder: "new-order",
      keyChange: "key-change",
      revokeCert: "revoke-certificate",
      renewalInfo: "renewal-info",
    };
    const directory = Object.fromEntries(
      Object.entries(paths).map(([name, path]) => [name, `${base()}/acme/${path}`]),
    ) as Directory;
    const publish = (name: string, value: string): void => void this.names.texts.set(name, value);
    this.#validators.set(number, {
      signingStatus,
      records,
      service,
      folder,
      server,
      issued,
      directory,
      publish,
      agent: this.agent,
    });
  }

  async #close(number: number): Promise<void> {
    const { service, server, records, issued } = this.at(number);
    service.close();
    await Promise.all([server.close(0), records.close(), issued.close()]);
  }
}
