/** Keys of the kind `prf` with custodians on loopback: what they derive, and custodians that are away or answer wrongly. */
import { join } from "node:path";

import { expect } from "chai";

import { commit, ed, encodeScalar } from "../../../src/base/crypto/group.js";
import { evaluate as evaluatePolynomial, randomPolynomial } from "../../../src/base/crypto/lagrange.js";
import { blindInput, evaluateByShare } from "../../../src/custody/core/threshold-oprf.js";
import { authenticationCode, deriveKey, evaluateWithShares } from "../../../src/custody/core/derivation.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import {
  type BlindedRequest,
  decodeEvaluateAnswer,
  encodeBlindedRequest,
  encodeSession,
} from "../../../src/custody/core/requests.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, inOrder, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const text = (content: string): Uint8Array => new TextEncoder().encode(content);
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

describe("custodians of a prf key", () => {
  const random = seeded("derivation");
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let record: KeyRecord;
  let user: Uint8Array;

  const evaluate = (input: Uint8Array): Promise<Uint8Array> => client.custodians.evaluate(record, input);
  const custodianOf = (seat: number): Custodian => servers[seat - 1]?.custodian as Custodian;
  const begin = (seat: number, element: Uint8Array, changes: Partial<BlindedRequest> = {}, by = user) =>
    custodianOf(seat).operations.beginEvaluation(
      encodeBlindedRequest({ keyId: record.plan.keyId, record: recordDigest(record), seat, element, ...changes }),
      by,
    );

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    user = client.folder.identity.pin;
    servers = await startCustodians(path, 3, [client.pin]);
    record = await createKey(client, "archive", { ...newKey(servers, 2, user), kind: "prf" });
  });
  after(async () => {
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("derive one key for each context, length and use, also after their shares were replaced and without one of them", async () => {
    const key = await deriveKey(evaluate, text("tenant 7"));
    expect(key).to.have.length(32);
    const others = [
      await deriveKey(evaluate, text("tenant 8")),
      (await deriveKey(evaluate, text("tenant 7"), 64)).slice(0, 32),
      await authenticationCode(evaluate, text("tenant 7")),
    ];
    expect(new Set([key, ...others].map(hex))).to.have.property("size", 4);
    record = await rotateKey(client, "archive", { without: [] });
    const [first] = servers as [CustodianServer];
    await first.stop();
    expect(hex(await deriveKey(evaluate, text("tenant 7")))).to.equal(hex(key));
    await first.start();
    expect(await codeOf(deriveKey(evaluate, text("tenant 7"), 65))).to.equal("derived-length");
  });

  it("are left out if they send a part that does not belong to their share", async () => {
    const input = text("input");
    const expected = hex(await evaluate(input));
    const dishonest = async (liars: readonly number[]): Promise<{ left: number[]; output: Uint8Array }> => {
      const left: number[] = [];
      const output = await evaluateWithShares(record, input, {
        random,
        begin: inOrder(({ seat }, element) => begin(seat, element)),
        async perform({ seat }, session) {
          const { part: encoded } = await custodianOf(seat).operations.evaluate(encodeSession(session), user);
          const part = decodeEvaluateAnswer(encoded);
          if (!liars.includes(seat)) return part;
          const { element } = blindInput(text("another input"), random);
          return { ...part, element };
        },
        leftOut: ({ seat }) => left.push(seat),
      });
      return { left, output };
    };
    const { left, output } = await dishonest([1]);
    expect([left, hex(output)]).to.deep.equal([[1], expected]);
    expect(await codeOf(dishonest([1, 3]))).to.equal("custody-too-few");
  });

  it("derive nothing with a record whose shares somebody has invented", async () => {
    const polynomial = randomPolynomial(ed, 2, random);
    const share = (seat: number): bigint => evaluatePolynomial(polynomial, seat, ed.order);
    const keyOf = (seat: number): Uint8Array => commit(ed, share(seat)).toBytes();
    const derive = ({ plan, keys }: KeyRecord): Promise<Uint8Array> => {
      const verificationKeys = keys.verificationKeys.map((key) => ({ ...key, ed25519: keyOf(key.seat) }));
      return evaluateWithShares({ plan, keys: { ...keys, verificationKeys } }, text("input"), {
        random,
        begin: async (_, element) => element,
        perform: async ({ seat }, element) => evaluateByShare(encodeScalar(share(seat)), keyOf(seat), element, random),
      });
    };
    expect(await codeOf(derive(record))).to.equal("custody-record");
    const own = { ...record.keys, ed25519: commit(ed, polynomial[0] as bigint).toBytes() };
    expect(await derive({ ...record, keys: own })).to.have.length(64);
  });

  it("refuse other clients, other kinds of operations, repeated requests and invalid elements", async () => {
    const { element } = blindInput(text("input"), random);
    expect(await codeOf(begin(1, element, {}, new Uint8Array(32)))).to.equal("custody-user");
    expect(await codeOf(begin(1, new Uint8Array(32)))).to.equal("custody-point");
    expect(await codeOf(begin(1, new Uint8Array(32).fill(0xff)))).to.equal("custody-point");
    expect(await codeOf(client.custodians.sign(record, element))).to.equal("custody-kind");
    const session = encodeSession(await begin(1, element));
    expect(await codeOf(custodianOf(1).operations.multiply(session, user)), "for another operation").to.equal(
      "custody-session",
    );
    const second = encodeSession(await begin(1, element));
    await custodianOf(1).operations.evaluate(second, user);
    expect(await codeOf(custodianOf(1).operations.evaluate(second, user)), "replayed").to.equal("custody-session");
  });
});
