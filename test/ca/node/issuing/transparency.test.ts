/** Health statements are available to any client, so each request must be cheap. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { MerkleStream, merkleRoot } from "../../../../src/base/crypto/merkle.js";
import { decodeCbor, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { IssuedBook } from "../../../../src/ca/node/issuing/issued-book.js";
import { HealthStatements, MAXIMUM_DIGESTS, signedDigests } from "../../../../src/ca/node/issuing/transparency.js";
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
    const book = closedLater(await IssuedBook.open(await scratchFolder()));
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
    expect(read(await signedDigests(book, 7, { count: 3 }))).to.deep.equal(digests);
    expect(read(await signedDigests(book, 7, { offset: 1 }))).to.deep.equal([2, 3, 5].map(digestOf));
    expect(read(await signedDigests(book, 7, { count: 3, offset: 3 }))).to.deep.equal([]);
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
        yield Array<string>(MAXIMUM_DIGESTS + 1).fill("07".repeat(32));
        await new Promise(() => undefined);
      },
    };
    const statements = await statementsOf(issued);
    for (const now of [1_000, 2_000]) expect(await codeOf(statements.statement(7, now))).to.equal("statement-pending");
    expect(passes).to.equal(1);
    expect(await codeOf(signedDigests(issued, 7))).to.equal("too-many-digests");
  });

  it("have their digests in pages by position, which say nothing about devices", async () => {
    const all = Array.from({ length: 2 * MAXIMUM_DIGESTS + 5 }, (_, i) => digits(i, 32));
    const issued = {
      countOf: () => all.length,
      async *digests() {
        for (let at = 0; at < all.length; at += 5_000) yield all.slice(at, at + 5_000);
      },
    };
    for (const offset of [0, MAXIMUM_DIGESTS, 2 * MAXIMUM_DIGESTS]) {
      const page = encodeCbor(all.slice(offset, offset + MAXIMUM_DIGESTS).map(bytesOf));
      expect(Buffer.compare(await signedDigests(issued, 7, { offset }), page)).to.equal(0);
    }
  });
});
