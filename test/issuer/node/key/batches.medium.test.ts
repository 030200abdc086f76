import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { encodeEcdsaRequest } from "../../../../src/base/crypto/ecdsa/messages.js";
import { decodeError } from "../../../../src/base/net/error-body.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { ISSUER_KEY_PATH } from "../../../../src/issuer/core/key-messages.js";
import {
  MAXIMUM_STEPS,
  decodeStepResults,
  decodeSteps,
  encodeStepResults,
  encodeSteps,
} from "../../../../src/issuer/core/step-batch.js";
import { StepLink } from "../../../../src/issuer/node/key/step-link.js";
import { ISSUER_KIND, type IssuerKind } from "../../../../src/issuer/node/signing.js";
import { codeOf } from "../../../errors.js";
import { type KeyMesh, type Link, type Message, keyMeshes, noRoute } from "./key-mesh.js";

const BATCH_PATH = `${ISSUER_KEY_PATH.batch}/1`;
const signAll = (mesh: KeyMesh): Promise<number>[] => [0, 1, 2, 3].map((i) => mesh.at(1).sign(1, Uint8Array.of(i)));

async function codesOf(mesh: KeyMesh, steps: readonly Uint8Array[]): Promise<string[]> {
  const results = decodeStepResults(await mesh.deliver(1, 2, BATCH_PATH, encodeSteps(steps)), steps.length);
  return results.map(({ status, body }) => (status === 200 ? "done" : decodeError(status, undefined, body).code));
}

describe("batches of the P-256 issuer's signing steps", () => {
  const start = keyMeshes();

  /** Starts a mesh in which member 1 has signed once, and records all later requests. */
  async function watched(link: Link = (_, deliver) => deliver()) {
    const mesh = await start();
    await mesh.at(1).sign();
    const sent: Message[] = [];
    mesh.batchLink = (message, deliver) => (sent.push(message), link(message, deliver));
    mesh.link = (message, deliver) => (sent.push(message), deliver());
    const kindsTo = (id: number): string[] => sent.filter(({ to }) => to === id).map(({ kind }) => kind);
    return { mesh, sent, kindsTo };
  }

  const signSame = (mesh: KeyMesh, kind: IssuerKind) =>
    Promise.all(
      Array.from({ length: MAXIMUM_STEPS }, () =>
        mesh.at(1).keys.sign(kind, Uint8Array.of(7), new AbortController().signal),
      ),
    );

  it("take one request for each round and signer, with a fresh nonce for each signature", async () => {
    const { mesh, sent, kindsTo } = await watched();
    const signed = await signSame(mesh, ISSUER_KIND.leaf);
    expect([2, 3, 4].map(kindsTo)).to.deep.equal([["batch", "batch"], ["batch", "batch"], []]);
    expect(new Set(signed.map(({ signature }) => bytesToHex(signature.subarray(0, 32)))).size).to.equal(MAXIMUM_STEPS);
    const secondRound = decodeSteps((sent.findLast(({ to }) => to === 2) as Message).body);
    expect(await codesOf(mesh, secondRound)).to.deep.equal(secondRound.map(() => "ecdsa-nonce-gone"));
  });

  it("never join the steps for a CRL with others", async () => {
    const { mesh, kindsTo } = await watched();
    await signSame(mesh, ISSUER_KIND.crl);
    expect([...new Set(kindsTo(2))]).to.deep.equal(["dealNonce", "sign"]);
  });

  it("fail only the signature that the signers refuse", async () => {
    const { mesh } = await watched();
    for (const member of mesh.office.slice(1)) {
      const { topic } = member;
      member.topic = (request, ...rest) => {
        if (request[0] === 2) throw refused("revoked", "the device is revoked", "Use another device.");
        return topic(request, ...rest);
      };
    }
    const codes = await Promise.all(signAll(mesh).map((signing) => codeOf(signing)));
    expect(codes).to.deep.equal(["done", "done", "issuer-signing-failed", "done"]);
    expect(await mesh.at(1).metric('swarmkeep_issuer_faults_total{kind="proven"}')).to.equal(0);
  });

  it("continue without a member that answers 404, which gets no step by another route", async () => {
    const { mesh, kindsTo } = await watched(({ to }, deliver) => (to === 2 ? noRoute() : deliver()));
    await Promise.all(signAll(mesh));
    expect(kindsTo(2)).to.deep.equal(["batch"]);
    expect(kindsTo(4)).to.include("batch");
  });

  it("also carry a step that is alone", async () => {
    const paths: string[] = [];
    const post = async (_: number, path: string, body: Uint8Array): Promise<Uint8Array> => {
      paths.push(path);
      return encodeStepResults(decodeSteps(body).map((step) => ({ status: 200, body: step })));
    };
    const [link, step] = [new StepLink({ peers: { post }, seat: 2, epoch: 1 }), Uint8Array.of(7)];
    expect([await link.send(step), await link.sendBatched(step)]).to.deep.equal([step, step]);
    expect(paths).to.deep.equal([BATCH_PATH, BATCH_PATH]);
  });

  for (const fault of ["omits", "swaps"]) {
    it(`continue without a member that ${fault} results`, async () => {
      const { mesh, kindsTo } = await watched(async ({ to, body }, deliver) => {
        if (to !== 2) return deliver();
        const results = decodeStepResults(await deliver(), decodeSteps(body).length);
        return encodeStepResults(fault === "omits" ? results.slice(1) : results.toReversed());
      });
      await Promise.all(signAll(mesh));
      expect(kindsTo(4)).to.include("batch");
    });
  }

  it("are limited in size, and count each step against the sender's rate limit", async () => {
    const mesh = await start();
    await mesh.clock.advance(10_000);
    const step = encodeEcdsaRequest("termKey", {});
    const full = Array.from({ length: MAXIMUM_STEPS }, () => step);
    expect(await codeOf(codesOf(mesh, [...full, step]))).to.equal("malformed");
    // The burst is 1,024 steps, of which the malformed batch has used one.
    for (let used = MAXIMUM_STEPS; used < 1_024; used += MAXIMUM_STEPS) await codesOf(mesh, full);
    expect((await codesOf(mesh, full)).slice(-2)).to.deep.equal(["done", "too-many-requests"]);
  });
});
