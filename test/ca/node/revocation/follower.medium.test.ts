import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import { Projection } from "../../../../src/ledger/projection.js";
import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { registeredPeers } from "../../../../src/committee/node/published.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { encodeBundle } from "../../../../src/ca/core/bundle.js";
import {
  committeeListPayload,
  committeeListToSign,
  decodeCommitteeList,
  encodeCommitteeList,
} from "../../../../src/ca/core/committee-list.js";
import { drlHeadToSign, encodeSignedDrlHead } from "../../../../src/ca/core/drl.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { Following, type FollowingOptions } from "../../../../src/ca/node/revocation/follower.js";
import { applierTo } from "../../../ledger/support/events.js";
import { closeAll, onClose, serve } from "../../../base/net/server-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import {
  NOW,
  checks,
  externalAad,
  groupSign,
  makeCrossCertificate,
  makeRoot,
  meshId,
  revocations,
  seed,
  trust,
} from "../../core/fixtures.js";

/** The last tick within the tolerated clock skew. */
const LAST_TICK = 16;

function signedList(tick: number, generation = 1): Uint8Array {
  const members = [1, 2, 3, 4].map((seat) => ({
    seat,
    account: seed(`account ${seat}`).slice(12),
    endpoint: `127.0.0.1:${seat}`,
    tlsPin: seed(`tls ${seat}`),
    scope: "geo:u33",
    blsKey: trust.keys.bls,
    ed25519Key: trust.keys.ed25519,
  }));
  const payload = committeeListPayload({ generation, epoch: 1, tick, issued: NOW, members });
  return encodeCommitteeList(payload, groupSign(COSE_ALG.bls, committeeListToSign(externalAad, payload)));
}

function signedHead(number: number) {
  const head = { number, root: seed("root"), words: 1, issued: NOW, expires: NOW + 900, blockNumber: 1 };
  return { head, bls: groupSign(COSE_ALG.bls, drlHeadToSign(COSE_ALG.bls, head, trust)), ed25519: null };
}

async function bundleWith(committeeList: Uint8Array): Promise<Uint8Array> {
  const root = await makeRoot();
  return encodeBundle({
    root,
    crossCertificates: [await makeCrossCertificate(root)],
    committeeList,
    successions: undefined,
  });
}

/**
 * Follows a member that serves `head` and `list`. Rejects with the logged error unless the head is stored.
 * @param known the list that the validator has stored before
 * @returns the tick of the stored list
 */
async function follow(
  head: Uint8Array,
  list = signedList(1),
  known?: Uint8Array,
  options: Partial<FollowingOptions> = {},
): Promise<number> {
  const bundle = await bundleWith(list);
  const { server, identity } = await serve({
    routes: [
      { method: "GET", path: CA_PATH.bundle, handle: () => ({ body: bundle }) },
      { method: "GET", path: CA_PATH.drlHead, handle: () => ({ body: head }) },
    ],
  });
  const projection = new Projection();
  const account = hexlify(seed("account 1").slice(12));
  const contact = { tlsPin: hexlify(identity.pin), endpoint: formatEndpoint(server), scope: "" };
  applierTo(projection)("registry", "ValidatorRegistered", { account, stake: 1n, ...contact });
  const listPath = join(await scratchFolder(), "committee");
  if (known !== undefined) await writeFile(listPath, known);
  projection.genesis = { parameters: { tickSeconds: 100n, headSeconds: 100n, headLifetimeSeconds: 900n } } as never;
  await new Promise((resolve, reject) => {
    const following = new Following({
      context: { meshId, separators: { anchor: externalAad, revocations } },
      projection,
      committee: { generation: 1, epoch: 1, keys: trust.keys },
      heads: { put: () => undefined, newestBy: () => undefined },
      lists: [() => (resolve(undefined), [])],
      clock: new FakeClock(1_000 * NOW),
      listPath,
      start: NOW - 1_540,
      checks,
      peers: registeredPeers(projection, new Map([[1, account]]), undefined, {
        credentials: () => ({ key: identity.key, chain: [identity.certificate] }),
        servers: { judgeOf: () => () => undefined },
      }),
      log: { debug: ({ error }: { error: Error }) => reject(error) },
      ...options,
    } as unknown as FollowingOptions);
    onClose(() => following.close());
    void following.run();
  });
  return decodeCommitteeList(await readFile(listPath)).tick;
}

describe("a validator out of office", () => {
  afterEach(closeAll);
  after(removeScratchFolders);

  it("stores a member's revocation head only if the committee signed it", async () => {
    const signed = signedHead(7);
    expect(await codeOf(follow(encodeSignedDrlHead(signed)))).to.equal("done");
    const forged = encodeSignedDrlHead({ ...signed, head: { ...signed.head, number: 8 } });
    expect(await codeOf(follow(forged))).to.equal("bad-head-signature");
  });

  it("stores no head or list that is ahead of both its ledger and its clock", async () => {
    const head = (number: number): Uint8Array => encodeSignedDrlHead(signedHead(number));
    expect(await follow(head(LAST_TICK), signedList(LAST_TICK))).to.equal(LAST_TICK);
    for (const tick of [LAST_TICK + 1, Number.MAX_SAFE_INTEGER]) {
      expect(await codeOf(follow(head(tick)))).to.equal("head-future");
      expect(await codeOf(follow(head(7), signedList(tick)))).to.equal("head-future");
    }
  });

  it("fetches the committee list in office only if it took its seat after a head of the term", async () => {
    const seated = (isLate: boolean) =>
      follow(encodeSignedDrlHead(signedHead(7)), signedList(7), signedList(6), { isInOffice: true, isLate });
    expect([await seated(false), await seated(true)]).to.deep.equal([6, 7]);
  });

  it("replaces a list of earlier group keys whatever its tick, but no newer list of the keys in office", async () => {
    const head = encodeSignedDrlHead(signedHead(7));
    expect(await follow(head, signedList(7), signedList(Number.MAX_SAFE_INTEGER, 0))).to.equal(7);
    expect(await follow(head, signedList(7), signedList(8))).to.equal(8);
  });
});
