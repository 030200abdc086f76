import { expect } from "chai";

import { blstBls } from "../../../src/base/runtime/blst.js";
import { refused } from "../../../src/base/statements/errors.js";
import { type Validators, gatherSwarmSignature, openValidators } from "../../../src/ca/client/swarm-signature.js";
import { notCertified } from "../../../src/ca/node/issuing/authority.js";
import { startTlsMesh } from "../../device/tls-mesh.js";
import { codeOf } from "../../errors.js";
import { ledgerOf } from "./office-ledger.js";

const [SHARE, FORMER_SHARE] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
const DIGEST = new Uint8Array(32);

/** Returns a committee of one member, whose list has the key of the given share. */
function listWith(share: Uint8Array, reopen?: Validators["reopen"]): Validators {
  return {
    trust: { keys: { bls: blstBls.publicKey(SHARE) } },
    quorum: { n: 1, f: 0, t: 1 },
    members: [{ seat: 1, endpoint: "127.0.0.1:1", blsKey: blstBls.publicKey(share) }],
    client: () => undefined,
    close: () => undefined,
    reopen,
  } as unknown as Validators;
}

describe("a command's request for a swarm signature", () => {
  it("is repeated with the new committee list after a rotation", async () => {
    const partial = blstBls.sign(SHARE, DIGEST);
    const outdated = listWith(FORMER_SHARE, async () => listWith(SHARE));
    const ask = async () => ({ seat: 1, partial, evidence: new Uint8Array(64) });
    expect(await gatherSwarmSignature(outdated, DIGEST, ask)).to.deep.equal(partial);
  });

  it("uses the share keys in office although the first member serves the list of an earlier epoch", async () => {
    const tls = await startTlsMesh();
    try {
      const { mesh } = tls;
      mesh.bundles.unshift(await mesh.resharedBundle(undefined, 0));
      mesh.validators[0]!.misbehaviour = "older-bundle";
      const validators = await openValidators(ledgerOf(tls));
      validators.close();
      expect(validators.trust.committee?.epoch).to.equal(1);
    } finally {
      await tls.close();
    }
  });

  /** Opens a mesh whose members have `fault` at their first request. @returns the error's code, or "done" */
  async function openAfter(
    fault: "no list" | "no certificate",
    isCertified: boolean,
    isOneAway = false,
  ): Promise<unknown> {
    const tls = await startTlsMesh();
    for (const member of tls.mesh.validators) {
      member.onCall = () => {
        const isFirst = member.calls.length === 1;
        if (isFirst && fault === "no certificate") throw notCertified();
        member.misbehaviour = isFirst ? "early-bundle" : undefined;
      };
    }
    // No server has the TLS key that the ledger names for this seat.
    const ledger = ledgerOf(tls, isOneAway ? 1 : undefined);
    Object.assign(ledger.contracts, { anchor: { certificateHash: async () => (isCertified ? "0x01" : "0x00") } });
    return codeOf(openValidators(ledger).then((opened) => opened.close())).finally(() => tls.close());
  }

  it("a command right after the founding waits for members that have yet to sign their list or read their certificate", async () => {
    expect([await openAfter("no list", true), await openAfter("no certificate", true)]).to.deep.equal(["done", "done"]);
  });

  it("a command fails at once while the ledger has no certificate for the group keys", async () => {
    expect(await openAfter("no certificate", false)).to.equal("no-committee");
  });

  it("a command does not wait for the first list while a member cannot be reached", async () => {
    expect(await openAfter("no list", true, true)).to.equal("no-committee");
  });

  it("names the members whose approval is missing, and no others", async () => {
    const messageAfter = (code: string) =>
      gatherSwarmSignature(listWith(SHARE), DIGEST, () => Promise.reject(refused(code, "no", "Ask."))).catch(String);
    expect(await messageAfter("not-approved")).to.include("no approval at 127.0.0.1:1");
    expect(await messageAfter("statement-unknown")).not.to.include("no approval");
  });

  it("is not repeated after a refusal", async () => {
    const validators = listWith(SHARE, () => expect.fail("the list is not read again"));
    const ask = () => Promise.reject(refused("not-approved", "it is not approved", "Approve it."));
    expect(await codeOf(gatherSwarmSignature(validators, DIGEST, ask))).to.equal("too-few-parts");
  });
});
