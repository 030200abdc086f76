/** Operations that a custodian coordinates for a client. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { x25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { combineSecret } from "../../../src/custody/core/threshold-x25519.js";
import { x25519PublicKey } from "../../../src/custody/core/age-format.js";
import {
  type DelegatedRequest,
  ORDER_SECONDS,
  type DelegatedResult,
  TURN_SECONDS,
  coordinatorsOf,
  encodeCoordinateRequest,
  encodeEnvelope,
  encodeDelegatedRequest,
  delegatedRequestToSign,
} from "../../../src/custody/core/delegated-request.js";
import type { KeyKind } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { decodeMultiplyAnswer, encodeCommitRequest, encodeDeleteRequest } from "../../../src/custody/core/requests.js";
import { type Client, type ClientOptions, createClient } from "../../../src/base/net/client.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import { type TlsIdentity, signWithTlsKey } from "../../../src/base/net/tls-identity.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { userOf } from "../../../src/custody/client/client-settings.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { CustodianConnections } from "../../../src/custody/client/custodian-connections.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { openData, sealData } from "../../../src/custody/client/sealed-data.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { CUSTODY_PATH } from "../../../src/custody/core/paths.js";
import type { DelegatedRequests } from "../../../src/custody/node/delegated-requests.js";
import { flip } from "../../base/crypto/ceremony-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";
import { expectNoSecret } from "../../secrets.js";

const MESSAGE = new TextEncoder().encode("a message");
const KINDS = ["ed25519", "bls", "x25519", "prf"] as const;

describe("a custodian that coordinates for a client", () => {
  let client: Awaited<ReturnType<typeof keysClient>>;
  let stranger: typeof client;
  let ordering: CustodianClient;
  let servers: CustodianServer[] = [];
  /** By which the clocks of custodians are ahead, in milliseconds. */
  let ahead = 0;
  const records = {} as Record<KeyKind, KeyRecord>;

  const orderingAs = (identity: TlsIdentity): CustodianClient =>
    new CustodianClient(identity, undefined, undefined, { coordinator: "custodian" });
  const server = (i: number): CustodianServer => servers[i] as CustodianServer;

  /** Shows the result of each coordinator to `change`, which returns what is sent. */
  function intercept(change: (result: DelegatedResult) => DelegatedResult): void {
    for (const { custodian } of servers) {
      const orders = custodian?.orders as DelegatedRequests;
      const coordinate = orders.coordinate.bind(orders);
      orders.coordinate = async (...values) => change(await coordinate(...values));
    }
  }

  async function expectResult(kind: KeyKind): Promise<void> {
    const record = records[kind];
    if (kind === "x25519") {
      expect(await openData(ordering, record, await sealData(record, MESSAGE))).to.deep.equal(MESSAGE);
    } else if (kind === "prf") {
      expect(await ordering.evaluate(record, MESSAGE)).to.deep.equal(await client.custodians.evaluate(record, MESSAGE));
    } else {
      const signature = await (kind === "bls" ? ordering.signBls(record, MESSAGE) : ordering.sign(record, MESSAGE));
      expect(isSignature(record, MESSAGE, signature), kind).to.equal(true);
    }
  }

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    stranger = await keysClient(join(path, "stranger"));
    servers = await startCustodians(path, 3, [client.pin], { now: () => Date.now() + ahead });
    for (const kind of KINDS) {
      records[kind] = await createKey(client, kind, { ...newKey(servers, 2, client.folder.identity.pin), kind });
    }
  });
  beforeEach(() => {
    ordering = orderingAs(client.folder.identity);
  });
  afterEach(async () => {
    ordering.close();
    ahead = 0;
    for (const one of servers) await one.stop();
    for (const one of servers) await one.start();
  });
  after(async () => {
    for (const one of [client, stranger]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("is passed over if it is overloaded, unless it is the last one", async () => {
    const busy = new RemoteError("", { status: 503, kind: "network", code: "overloaded", advice: "", retryAfter: 0 });
    const { custodians } = records.ed25519.plan;
    const asked: number[] = [];
    const connect = (options: ClientOptions): Client => {
      const real = createClient(options);
      return {
        ...real,
        request: (request) =>
          asked.push(options.endpoint.port) <= custodians.length ? Promise.reject(busy) : real.request(request),
      };
    };
    const patient = new CustodianClient(client.folder.identity, undefined, connect, { coordinator: "custodian" });
    await patient.sign(records.ed25519, MESSAGE).finally(() => patient.close());
    expect(asked).to.deep.equal([...new Set(asked), asked.at(-2)]);
    expect(asked).to.have.length(custodians.length + 1);
  });

  it("is another one in each turn, and each as often", () => {
    const { plan } = records.ed25519;
    const firsts = Array.from({ length: 900 }, (_, turn) => coordinatorsOf(plan, turn * TURN_SECONDS)[0]);
    for (const one of plan.custodians) expect(firsts.filter((first) => first === one).length).to.be.within(210, 390);
    expect(coordinatorsOf(plan, TURN_SECONDS - 1)).to.deep.equal(coordinatorsOf(plan, 0));
  });

  it("carries out operations of each kind with one request, in the name of the client, also after a rotation", async () => {
    let orders = 0;
    intercept((result) => (orders++, result));
    for (const kind of KINDS) await expectResult(kind);
    expect(orders).to.equal(KINDS.length);
    const { events } = await auditKey(client, records.ed25519);
    expect(events.at(-1)).to.deep.include({ action: "sign", user: client.folder.identity.pin, refusal: "" });
    const rotated = await rotateKey(client, "bls", { without: [] });
    await expectResult("bls");
    records.bls = rotated;
  });

  it("does not learn the secret that decrypts", async () => {
    const seen: DelegatedResult[] = [];
    intercept((result) => (seen.push(result), result));
    const sender = x25519.utils.randomSecretKey();
    const secret = x25519.getSharedSecret(sender, x25519PublicKey(records.x25519));
    const opened = await ordering.decrypt(records.x25519, x25519.getPublicKey(sender), (one) => one.slice());
    expect(opened).to.deep.equal(secret);
    const parts = new Map(seen.flat().map(({ seat, part }) => [seat, decodeMultiplyAnswer(part)]));
    expect(combineSecret(parts)).to.have.length(32).and.not.deep.equal(secret);
    for (const { part } of seen.flat()) expectNoSecret(part, [secret]);
    expect(await ordering.decrypt(records.x25519, x25519.getPublicKey(sender), () => undefined)).to.equal(undefined);
  });

  it("cannot have a false secret tried on a ciphertext", async () => {
    let forgeries = 1;
    intercept((result) => {
      const [first, second] = result as [DelegatedResult[number], DelegatedResult[number]];
      return forgeries-- > 0 ? [{ ...first, part: second.part }, second] : result;
    });
    const sender = x25519.utils.randomSecretKey();
    const opened = await ordering.decrypt(records.x25519, x25519.getPublicKey(sender), (one) => one.slice());
    expect(opened).to.deep.equal(x25519.getSharedSecret(sender, x25519PublicKey(records.x25519)));
  });

  it("is followed by the next one if it is away or forges a result, and leaves out custodians that lie", async () => {
    let forgeries = 0;
    intercept((result) => {
      if (forgeries-- > 0) flip(result[0]?.part as Uint8Array, 10);
      return result;
    });
    for (const kind of KINDS) {
      forgeries = 2;
      await expectResult(kind);
      expect(forgeries, kind).to.equal(-1);
    }
    forgeries = 3;
    expect(await codeOf(ordering.sign(records.ed25519, MESSAGE))).to.equal("custody-too-few");
    for (const one of servers) {
      await one.stop();
      await expectResult("ed25519");
      await one.start();
    }
    server(0).lie();
    for (const kind of KINDS) await expectResult(kind);
    await server(1).stop();
    await server(2).stop();
    const error = await ordering.sign(records.ed25519, MESSAGE).catch((reason: unknown) => reason);
    expect(error).to.have.property("code", "custody-too-few");
    expect(error).to.have.property("message").that.contains(server(1).endpoint);
  });

  it("passes on refusals of the policy", async () => {
    const other = orderingAs(stranger.folder.identity);
    expect(await codeOf(other.sign(records.ed25519, MESSAGE).finally(() => other.close()))).to.equal("custody-user");
    const limited = await createKey(
      client,
      "limited",
      newKey(servers, 2, client.folder.identity.pin, { operations: [2] }),
    );
    expect(await codeOf(ordering.sign(limited, MESSAGE))).to.equal("custody-operation");
  });

  it("gets nothing from the others but what was ordered, as often as the client permits", async () => {
    const record = records.ed25519;
    const share = { keyId: record.plan.keyId, record: recordDigest(record), seat: 2 };
    const [coordinator, other] = [server(0).identity, server(2).identity];
    const signed = (changes: Partial<DelegatedRequest> = {}, signer = client.folder.identity): Uint8Array => {
      const order: DelegatedRequest = {
        ...share,
        input: sha256(MESSAGE),
        coordinator: coordinator.pin,
        attempts: 2,
        time: Math.floor(Date.now() / 1_000),
        nonce: randomBytes(16),
        certificate: client.folder.identity.certificate,
        grant: null,
        ...changes,
      };
      return encodeDelegatedRequest({ ...order, signature: signWithTlsKey(signer, delegatedRequestToSign(order)) });
    };
    const post = async (caller: TlsIdentity, to: number, path: string, body: Uint8Array): Promise<string> => {
      const connections = new CustodianConnections(userOf(caller));
      const target = { pin: server(to).identity.pin, endpoint: server(to).endpoint };
      return connections
        .post(target, path, { body })
        .then(
          () => "answered",
          (error: Error) => error.message,
        )
        .finally(() => connections.close());
    };
    const commit = encodeCommitRequest({ ...share, message: MESSAGE });
    const ask = (authority: Uint8Array, caller = coordinator, body = commit, path: string = CUSTODY_PATH.commit) =>
      post(caller, 1, CUSTODY_PATH.ordered, encodeEnvelope({ authority, path, body }));

    const order = signed();
    expect(await ask(order, other)).to.contain("another coordinator");
    expect(await ask(order, coordinator, encodeCommitRequest({ ...share, message: randomBytes(9) }))).to.contain(
      "another operation",
    );
    const otherKey = { ...share, keyId: records.bls.plan.keyId, record: recordDigest(records.bls), message: MESSAGE };
    expect(await ask(order, coordinator, encodeCommitRequest(otherKey), CUSTODY_PATH.message)).to.contain(
      "another operation",
    );
    const deletion = encodeDeleteRequest({ keyId: share.keyId, cancel: false });
    expect(await ask(order, coordinator, deletion, CUSTODY_PATH.delete)).to.contain("nothing but its operation");
    expect(await ask(signed({}, coordinator))).to.contain("not signed by its client");
    const { identity: outsider } = stranger.folder;
    expect(await ask(signed({ coordinator: outsider.pin }), outsider)).to.contain("not a custodian");
    expect([await ask(order), await ask(order)]).to.deep.equal(["answered", "answered"]);
    expect(await ask(order)).to.contain("used already");

    const request = encodeCoordinateRequest({ order: signed(), input: MESSAGE });
    expect(await post(other, 0, CUSTODY_PATH.coordinate, request)).to.contain("of another client");
    expect(await post(client.folder.identity, 0, CUSTODY_PATH.coordinate, request)).to.equal("answered");
    expect(await post(client.folder.identity, 0, CUSTODY_PATH.coordinate, request)).to.contain("used already");

    const time = Math.floor(Date.now() / 1_000) + 30;
    const early = signed({ time });
    expect([await ask(early), await ask(early)]).to.deep.equal(["answered", "answered"]);
    await server(1).stop();
    await server(1).start();
    expect(await ask(early), "an order that is dated ahead, after a restart").to.contain("may have been used");
    expect(await ask(signed({ time: time + 1 }))).to.equal("answered");

    const last = signed();
    ahead = 2_000;
    await server(1).stop();
    await server(1).start();
    expect(await ask(last)).to.contain("given before this custodian started");
    ahead = 1_000 * (ORDER_SECONDS + 1);
    expect(await ask(last)).to.contain(`over ${ORDER_SECONDS} s away`);
  });
});
