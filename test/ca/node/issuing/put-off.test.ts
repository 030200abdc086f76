import { expect } from "chai";

import { overloaded } from "../../../../src/base/net/server-errors.js";
import { COSE_ALG, JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { REQUEST_KIND, signRequest } from "../../../../src/ca/core/request.js";
import { enrolmentOf } from "../../../../src/ca/core/x509/csr-proofs.js";
import { decodeCertificateRequest } from "../../../../src/ca/core/x509/pkcs10.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, ed25519Holder } from "../../core/fixtures.js";
import { type EstWorld, context, estWorld } from "../../../est/node/est-world.js";
import { fourMembers } from "../four-members.js";
import { issue } from "../../../../src/ca/node/issuing/agent-requests.js";

describe("a request that overload delayed beyond its period", () => {
  const holder = ed25519Holder("put off");
  let world: EstWorld;
  before(async () => void (world = await estWorld([holder])));
  after(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("reports overload once more to a deferred device before refusing its outdated period", async () => {
    const csr = await world.manifestRequest(0);
    const listed = enrolmentOf(decodeCertificateRequest(csr)) ?? expect.fail("no enrolment");
    const channel = { binding: new Uint8Array(32), device: undefined };
    const terms = { period: Math.floor(NOW / 3_600), k: 0, notBefore: NOW + 3_700, expires: NOW + 7_000 };
    const request = await signRequest(
      {
        ...listed,
        ...terms,
        kind: REQUEST_KIND.enrol,
        joinMethod: JOIN_METHOD.csr,
        key: holder.key,
        algorithm: COSE_ALG.bls,
        channelBinding: channel.binding,
        csr,
        keyProof: undefined,
      },
      { key: holder.key, sign: async (message) => holder.sign(message) },
      context.separators.anchor,
    );
    await codeOf(world.issuing.queue.run({ index: listed.index }, () => Promise.reject(overloaded(1))));
    world.now = terms.notBefore;
    Object.assign(world.signingStatus, { finalised: { number: 1, timestamp: world.now } });
    const options = { ...world.issuing, members: () => fourMembers(world)[0] ?? expect.fail("no member") };
    const ask = () => codeOf(issue(options, request, channel));
    expect([await ask(), await ask(), await ask()]).to.deep.equal(["overloaded", "wrong-period", "wrong-period"]);
  });
});
