/** Orders with the term keys of copies, which have a member's TLS key but not its registered address. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";

import {
  type Request,
  type Step,
  decodeEcdsaAnswer,
  decodeEcdsaRequest,
  encodeEcdsaRequest,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { Keyring, seatOf } from "../../../../src/base/crypto/ecdsa/term-keys.js";
import { loadEcdsaEngine } from "../../../../src/base/runtime/ecdsa-engine.js";
import { IssuerEpochs, type IssuerTerm, signAsSeat } from "../../../../src/issuer/node/key/terms.js";
import { codeOf } from "../../../errors.js";
import { EXTERNAL_AAD, KeyMesh, keyMeshes, lost, noRoute } from "./key-mesh.js";

/** Returns the last request of a kind that members send during `work`. */
async function sent<S extends Step>(mesh: KeyMesh, step: S, work: () => Promise<unknown>): Promise<Request<S>> {
  let request: unknown;
  mesh.link = ({ kind, body }, deliver) => {
    if (kind === step) request = decodeEcdsaRequest(body).value;
    return deliver();
  };
  await work();
  return request as Request<S>;
}

/** Replaces the term keys of these seats of the committee in office with validly signed ones of other processes. */
async function copied(mesh: KeyMesh, keys: readonly Uint8Array[], seats: readonly number[]): Promise<Uint8Array[]> {
  const options = { signingStatus: mesh.at(1).status, externalAad: EXTERNAL_AAD, account: "", blockTime: lost };
  const term = (new IssuerEpochs(options).current as IssuerTerm).sharing;
  const common = { engine: await loadEcdsaEngine(), random: randomBytes, term };
  return keys.map((key) => {
    const seat = seatOf(key);
    const identity = mesh.office[seat - 1]?.identity;
    if (identity === undefined || !seats.includes(seat)) return key;
    return new Keyring({ ...common, seat, signAsSeat: (digest) => signAsSeat(identity, digest) }).own.encoded;
  });
}

/** Sends a request with the TLS key of validator 1 to a seat of the first epoch. */
function ask<S extends Step>(mesh: KeyMesh, to: number, step: S, request: Request<S>): Promise<Uint8Array> {
  return mesh.deliver(1, to, "/v1/issuer/step/1", encodeEcdsaRequest(step, request));
}

describe("holders of the P-256 issuer's key", () => {
  const open = keyMeshes();

  it("deal no share to a copy of the caller or to f + 1 copies, also after leaving office", async () => {
    const mesh = await open(KeyMesh.certified(5));
    mesh.rotate([1, 2, 3, 5]);
    const order = await sent(mesh, "dealKey", () => mesh.untilHeld());
    for (const dealer of [3, 4]) {
      for (const seats of [[1], [2, 4]]) {
        const receivers = await copied(mesh, order.receivers, seats);
        expect(await codeOf(ask(mesh, dealer, "dealKey", { ...order, receivers }))).to.equal("issuer-term-key");
      }
      await ask(mesh, dealer, "dealKey", order);
    }
    mesh.link = lost;
    const receivers = await copied(mesh, order.receivers, [1]);
    expect(await codeOf(ask(mesh, 3, "dealKey", { ...order, receivers })), "cut off").to.equal("issuer-term-key");
  });

  it("deal no nonce to f + 1 copies", async () => {
    const mesh = await open();
    const order = await sent(mesh, "dealNonce", () => mesh.at(2).sign());
    const signers = await copied(mesh, order.signers, [2, 3]);
    const answer = decodeEcdsaAnswer(await ask(mesh, 4, "dealNonce", { ...order, signers }), "dealNonce");
    expect(answer).to.deep.equal({ kind: "stale", value: 2 });
  });

  it("take no new key that only copies have dealt", async () => {
    const mesh = await open(KeyMesh.start());
    const { order, dealings: real } = await sent(mesh, "takeKey", () => mesh.untilHeld());
    const dealers = await copied(mesh, order.receivers.slice(1, 3), [2, 3]);
    const dealings = real.map((dealing, i) => ({ ...dealing, dealer: dealers[i] as Uint8Array }));
    expect(await codeOf(ask(mesh, 4, "takeKey", { order, dealings }))).to.equal("issuer-term-key");
  });

  it("take a 404 for no confirmation of a term key", async () => {
    const mesh = await open(KeyMesh.certified(5));
    mesh.rotate([1, 2, 3, 5]);
    const order = await sent(mesh, "dealKey", () => mesh.untilHeld());
    mesh.link = ({ kind }, deliver) => (kind === "getTermKey" ? noRoute() : deliver());
    for (const seats of [[1], [2, 4]]) {
      const receivers = await copied(mesh, order.receivers, seats);
      expect(await codeOf(ask(mesh, 3, "dealKey", { ...order, receivers }))).to.equal("issuer-term-key");
    }
  });

  it("hand over and sign if one member never confirms its term key", async () => {
    const mesh = await open();
    mesh.link = ({ kind, to }, deliver) =>
      kind === "getTermKey" && to === 2 ? new Promise<never>(() => undefined) : deliver();
    mesh.rotate([1, 2, 3, 4]);
    await mesh.untilHeld();
    await mesh.at(1).sign();
  });

  it("sign at once after more than f members have restarted, while another is down", async () => {
    const mesh = await open();
    await mesh.at(1).sign();
    await Promise.all([mesh.at(2).start(), mesh.at(3).start(), mesh.at(4).kill()]);
    for (const id of [2, 3, 1]) await mesh.at(id).sign();
  });
});
