/** Health statements are available to any client, so each request must be cheap. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { MerkleStream, merkleRoot } from "../../../../src/base/crypto/merkle.js";
import { decodeCbor, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { HealthStatements, MAXIMUM_DIGESTS } from "../../../../src/ca/node/issuing/transparency.js";
import { bytesOf, claimEntry, digits } from "../../../../src/ca/record/entries.js";
import { closedLater, removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";

const read = (bytes: Uint8Array) => decodeCbor(bytes, "value", { maximumLength: 10_000, maximumDepth: 4 }) as unknown[];
/** The payload is the third element of the signed object, after its tag. */
const payloadOf = (statement: Uint8Array) =>
  read(read(statement.subarray(statement[0] === 0xd2 ? 1 : 0))[2] as Uint8Array);
const digestOf = (index: number): Uint8Array => sha256(Uint8Array.of(index));

async function statementsOf(issued: ConstructorParameters<typeof HealthStatements>[0]): Promise<HealthStatements> {
  return new HealthStatements(issued, await tlsIdentity(await generateTlsKey()), new Uint8Array(32));
}

describe("health statements", () => {
  after(removeScratchFolders);

  it("have the root of a whole tree for each number of leaves", () => {
    const [stream, leaves] = [new MerkleStream(sha256), [] as Uint8Array[]];
    for (let index = 0; index < 70; index++) {
      stream.add(digestOf(index));
      leaves.push(digestOf(index));
      expect(stream.root()).to.deep.equal(merkleRoot(sha256, leaves));
    }
  });

  it("cover own signatures of a period in order of device, and their digests can be read after later ones", async () => {
    const book = closedLater(await IssuedStore.open(await scratchFolder()));
    const sign = (index: number, period = 7) => book.claim({ index, period, k: 0 }, Uint8Array.of(index));
    for (const index of [5, 1, 3]) await sign(index);
    await sign(4, 8);
    await book.inherit([claimEntry({ index: 9, period: 7, k: 0, digest: digestOf(9) })]);
    const statements = await statementsOf(book);
    const first = await statements.statement(7, 1_000);
    const digests = [1, 3, 5].map(digestOf);
    expect(payloadOf(first)).to.deep.equal([7, 3, merkleRoot(sha256, digests), 1_000]);
    await sign(2);
    expect(await statements.statement(7, 1_029)).to.equal(first);
    expect(read(await statements.digests(7, { count: 3 }))).to.deep.equal(digests);
    expect(read(await statements.digests(7, { offset: 1 }))).to.deep.equal([2, 3, 5].map(digestOf));
    for await (const page of book.digests(7, 3, 2))
      expect(page.digests.map(bytesOf), "from device 2 on").to.deep.equal([3, 5].map(digestOf));
    expect(read(await statements.digests(7, { count: 3, offset: 3 }))).to.deep.equal([]);
    expect(payloadOf(await statements.statement(7, 1_030))[1]).to.equal(4);
    await book.forgetBefore(8);
    expect(payloadOf(await statements.statement(7, 1_060))).to.deep.equal([7, 0, new Uint8Array(32), 1_060]);
  });

  it("of a large period are hashed in the background, once for all clients", async () => {
    let passes = 0;
    const issued = {
      countOf: () => 4_500_000,
      async *digests() {
        passes += 1;
        yield { digests: ["07".repeat(32)], end: 1 };
        await new Promise(() => undefined);
      },
    };
    const statements = await statementsOf(issued);
    for (const now of [1_000, 2_000]) expect(await codeOf(statements.statement(7, now))).to.equal("statement-pending");
    expect(passes).to.equal(1);
    expect(await codeOf(statements.digests(7))).to.equal("too-many-digests");
  });

  /** One digest for each device, in pages of 1,000. */
  function countingBook(devices: number) {
    const book = {
      pages: 0,
      countOf: () => devices,
      async *digests(_period: number, count: number, from = 0) {
        for (let at = from; at < count; at += 1_000, book.pages++) {
          const end = Math.min(count, at + 1_000);
          yield { digests: Array.from({ length: end - at }, (_, i) => digits(at + i, 32)), end };
        }
      },
    };
    return book;
  }

  const isPage = (page: Uint8Array, offset: number, end: number): boolean => {
    const length = Math.min(MAXIMUM_DIGESTS, end - offset);
    return Buffer.from(page).equals(encodeCbor(Array.from({ length }, (_, i) => bytesOf(digits(offset + i, 32)))));
  };

  it("have their digests in pages by position, which are read from a place that hashing has noted", async () => {
    const count = 2 * MAXIMUM_DIGESTS + 1_005;
    const book = countingBook(count);
    const statements = await statementsOf(book);
    await statements.statement(7, 1_000);
    for (let other = 1; other <= 100; other++) await statements.digests(7, { count: other });
    book.pages = 0;
    expect(isPage(await statements.digests(7, { count, offset: count - 5 }), count - 5, count)).to.equal(true);
    expect(book.pages).to.equal(0);
    for (const offset of [MAXIMUM_DIGESTS, 0, 2 * MAXIMUM_DIGESTS])
      expect(isPage(await statements.digests(7, { offset }), offset, count)).to.equal(true);
  });

  it("pass a limited number of records for one request, and go on from there at its repeat", async () => {
    const book = countingBook(150_000);
    const statements = await statementsOf(book);
    const ask = () => statements.digests(7, { offset: 149_990 });
    expect([await codeOf(ask()), await codeOf(ask())]).to.deep.equal(["overloaded", "overloaded"]);
    expect(isPage(await ask(), 149_990, 150_000)).to.equal(true);
    expect(book.pages).to.be.at.most(150);
  });

  it("read for one client at a time, and refuse a crowd", async () => {
    const statements = await statementsOf(countingBook(3));
    const answers = await Promise.allSettled(Array.from({ length: 20 }, () => statements.digests(7)));
    const refusals = answers.flatMap((one) => (one.status === "rejected" ? (one.reason as { code: string }).code : []));
    expect(refusals).to.deep.equal(Array(12).fill("overloaded"));
  });

  it("give another client its turn while one fills the queue", async () => {
    const statements = await statementsOf(countingBook(3));
    const served: string[] = [];
    const ask = (client: string) => statements.digests(7, {}, client).then(() => served.push(client));
    await Promise.allSettled([...Array<string>(20).fill("192.0.2.1"), "192.0.2.2"].map(ask));
    expect(served.slice(0, 2)).to.deep.equal(["192.0.2.1", "192.0.2.2"]);
  });
});
