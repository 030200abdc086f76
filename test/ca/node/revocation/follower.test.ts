import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import { Projection } from "../../../../src/ledger/projection.js";
import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { encodeBundle } from "../../../../src/ca/core/bundle.js";
import {
  committeeListPayload,
  committeeListToSign,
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

async function signedBundle(): Promise<Uint8Array> {
  const members = [1, 2, 3, 4].map((seat) => ({
    seat,
    account: seed(`account ${seat}`).slice(12),
    endpoint: `127.0.0.1:${seat}`,
    tlsPin: seed(`tls ${seat}`),
    scope: "geo:u33",
    blsKey: trust.keys.bls,
    ed25519Key: trust.keys.ed25519,
  }));
  const payload = committeeListPayload({ generation: 1, epoch: 1, tick: 1, issued: NOW, members });
  const committeeList = encodeCommitteeList(
    payload,
    groupSign(COSE_ALG.bls, committeeListToSign(externalAad, payload)),
  );
  const root = await makeRoot();
  return encodeBundle({
    root,
    crossCertificates: [await makeCrossCertificate(root)],
    committeeList,
    successions: undefined,
  });
}

/** Follows a member that serves `head`. Resolves when the head is stored, and rejects with the logged error otherwise. */
async function follow(head: Uint8Array): Promise<void> {
  const bundle = await signedBundle();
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
  await new Promise((resolve, reject) => {
    const following = new Following({
      context: { meshId, separators: { anchor: externalAad, revocations } },
      projection,
      committee: { generation: 1, epoch: 1, keys: trust.keys, accounts: new Map([[1, account]]) },
      heads: { put: resolve },
      listPath,
      checks,
      channel: {
        credentials: () => ({ key: identity.key, chain: [identity.certificate] }),
        servers: { judgeOf: () => () => undefined },
      },
      log: { debug: ({ error }: { error: Error }) => reject(error) },
    } as unknown as FollowingOptions);
    onClose(() => following.close());
    following.advance({ timestamp: NOW } as never);
  });
}

describe("a validator out of office", () => {
  afterEach(closeAll);
  after(removeScratchFolders);

  it("stores a member's revocation head only if the committee signed it", async () => {
    const head = { number: 7, root: seed("root"), words: 1, issued: NOW, expires: NOW + 900, blockNumber: 1 };
    const signed = { head, bls: groupSign(COSE_ALG.bls, drlHeadToSign(COSE_ALG.bls, head, trust)), ed25519: null };
    expect(await codeOf(follow(encodeSignedDrlHead(signed)))).to.equal("done");
    const forged = encodeSignedDrlHead({ ...signed, head: { ...head, number: 8 } });
    expect(await codeOf(follow(forged))).to.equal("bad-head-signature");
  });
});
