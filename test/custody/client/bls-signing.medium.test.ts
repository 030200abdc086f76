/** Keys of the kind `bls` with custodians on loopback: signatures, dishonest custodians, and requests that are refused. */
import { join } from "node:path";

import { expect } from "chai";

import { nobleBls } from "../../../src/base/crypto/bls.js";
import { signBlsWithShares } from "../../../src/custody/core/bls-signing.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { decodePartialAnswer, encodeCommitRequest, encodeSession } from "../../../src/custody/core/requests.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, inOrder, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");

describe("custodians of a BLS key", () => {
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let record: KeyRecord;
  let user: Uint8Array;

  const custodianOf = (seat: number): Custodian => servers[seat - 1]?.custodian as Custodian;
  const begin = (seat: number, by = user): Promise<Uint8Array> => {
    const asked = { keyId: record.plan.keyId, record: recordDigest(record), seat, message: MESSAGE };
    return custodianOf(seat).operations.beginBls(encodeCommitRequest(asked), by);
  };

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    user = client.folder.identity.pin;
    servers = await startCustodians(path, 3, [client.pin]);
    record = await createKey(client, "owner", { ...newKey(servers, 2, user), kind: "bls" });
  });
  after(async () => {
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("produces the same BLS signature with other custodians and after a refresh of the shares", async () => {
    const signature = await client.custodians.signBls(record, MESSAGE);
    expect(nobleBls.verify(record.keys.bls, MESSAGE, signature)).to.equal(true);
    record = await rotateKey(client, "owner", { without: [] });
    const [first] = servers as [CustodianServer];
    await first.stop();
    expect(await client.custodians.signBls(record, MESSAGE)).to.deep.equal(signature);
    await first.start();
  });

  it("excludes a custodian that sends an invalid partial BLS signature", async () => {
    const signBy = async (liars: readonly number[]): Promise<readonly number[]> => {
      const left: number[] = [];
      const signature = await signBlsWithShares(record, MESSAGE, {
        bls: blstBls,
        begin: inOrder(({ seat }) => begin(seat)),
        perform: async ({ seat }, session) =>
          liars.includes(seat)
            ? blstBls.sign(new Uint8Array(32).fill(seat), MESSAGE)
            : decodePartialAnswer((await custodianOf(seat).operations.signBls(encodeSession(session), user)).part),
        leftOut: ({ seat }) => left.push(seat),
      });
      expect(blstBls.verify(record.keys.bls, MESSAGE, signature)).to.equal(true);
      return left;
    };
    expect(await signBy([1])).to.deep.equal([1]);
    expect(await codeOf(signBy([1, 3]))).to.equal("custody-too-few");
  });

  it("refuses an unknown client, another algorithm or a replay for a BLS key", async () => {
    expect(await codeOf(begin(1, new Uint8Array(32)))).to.equal("custody-user");
    expect(await codeOf(client.custodians.sign(record, MESSAGE))).to.equal("custody-kind");
    const session = encodeSession(await begin(1));
    await custodianOf(1).operations.signBls(session, user);
    expect(await codeOf(custodianOf(1).operations.signBls(session, user)), "replayed").to.equal("custody-session");
  });
});
