import { expect } from "chai";

import {
  type AskPeer,
  announces,
  announcing,
  encodeOwnCapabilities,
  ifSupported,
  lacks,
  supports,
} from "../../../src/base/compat/peer.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodeError } from "../../../src/base/net/error-body.js";
import { refused } from "../../../src/base/statements/errors.js";
import { codeOf } from "../../errors.js";

/** The paths and names are spelt out, since released programs fix them. */
const [LIST, REVISION] = ["/v1/abilities", "/v1/attestation/revision"];
const NAMES_OF_0_3 = ["key-types", "not-after", "own-names", "new-key", "single-revocation"];
const NAMES_OF_0_4 = [...NAMES_OF_0_3, "second-list-format", "common-names", "any-key", "factory-keys"];

const failure = (code: string): Error => refused(code, "the request failed", "Send the request again.");

function peerWith(routes: Record<string, CborValue>, asked: string[] = []): AskPeer {
  return async (path) => {
    asked.push(path);
    if (routes[path] === undefined) throw failure("not-found");
    return encodeCbor(routes[path]);
  };
}

describe("capabilities of a peer", () => {
  it("lists every name that released programs look for", () => {
    expect(decodeCbor(encodeOwnCapabilities(), "abilities")).to.include.members(NAMES_OF_0_4);
  });

  it("reports support only if the peer has every needed capability", async () => {
    const peer = peerWith({ [LIST]: [...NAMES_OF_0_3, "of-a-later-version"], [REVISION]: 2 });
    expect(await supports(peer, ["own-names", "second-appraisal-rules"])).to.equal(true);
    expect(await supports(peer, ["own-names", "any-key"])).to.equal(false);
  });

  it("accepts the needed revision of the appraisal rules or a later one", async () => {
    const answers = [1, 2, 3].map((one) => supports(peerWith({ [REVISION]: one }), ["second-appraisal-rules"]));
    expect(await Promise.all(answers)).to.deep.equal([false, true, true]);
  });

  it("sends one request for several names, and none if nothing is needed", async () => {
    const asked: string[] = [];
    const peer = peerWith({ [LIST]: NAMES_OF_0_4, [REVISION]: 2 }, asked);
    await supports(peer, []);
    await supports(peer, ["own-names", "any-key"]);
    await supports(peer, ["second-appraisal-rules"]);
    expect(asked).to.deep.equal([LIST, REVISION]);
  });

  it("notices an upgrade and a rollback of the peer at the next question", async () => {
    const routes: Record<string, CborValue> = {};
    const peer = peerWith(routes);
    expect(await supports(peer, ["any-key"])).to.equal(false);
    routes[LIST] = NAMES_OF_0_4;
    expect(await supports(peer, ["any-key"])).to.equal(true);
    routes[LIST] = NAMES_OF_0_3;
    expect(await supports(peer, ["any-key"])).to.equal(false);
  });

  it("does not take a busy peer for an older one", async () => {
    const busy = (): Promise<never> => Promise.reject(failure("busy"));
    expect(await codeOf(supports(busy, ["any-key"]))).to.equal("busy");
    expect(await codeOf(ifSupported("replication", busy()))).to.equal("busy");
  });

  it("finds no support in a malformed or oversized answer", async () => {
    expect(await supports(peerWith({ [LIST]: "any-key" }), ["any-key"])).to.equal(false);
    expect(await codeOf(supports(peerWith({ [LIST]: ["any-key", "x".repeat(5_000)] }), ["any-key"]))).to.equal(
      "malformed",
    );
    expect(await codeOf(supports(peerWith({ [REVISION]: "2" }), ["second-appraisal-rules"]))).to.equal("malformed");
  });

  it("recognises a missing capability only by its own refusals", async () => {
    expect(await ifSupported("replication", Promise.reject(failure("not-found")))).to.equal(undefined);
    expect(lacks("step-batches", failure("body-too-large"))).to.equal(true);
    expect(lacks("replication", failure("body-too-large"))).to.equal(false);
    expect(lacks("replication", decodeError(404, undefined, new Uint8Array()))).to.equal(false);
  });

  it("announces a client's capability with the query that released programs use", () => {
    for (const [name, path, sent] of [
      ["root-history", "/v1/bundle", "/v1/bundle?roots=1"],
      ["condition", "/v1/status", "/v1/status?condition=1"],
      ["chosen-name", "/v1/issue?ahead=", "/v1/issue?ahead=&common-name"],
    ] as const) {
      expect(announcing(name, path)).to.equal(sent);
      expect([path, sent].map((one) => announces(name, new URLSearchParams(one.split("?")[1])))).to.deep.equal([
        false,
        true,
      ]);
    }
  });
});
