/** The C library runs the published vectors of all that it does, and agrees with `swarmkeep/verify` on changed inputs. */
import { expect } from "chai";

import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { COSE_ALG } from "../../src/base/statements/cose.js";
import { verifyBundle } from "../../src/ca/core/bundle.js";
import { verifyDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import {
  BUNDLES,
  type BundleCase,
  type IssuanceCase,
  JOINS,
  RENEWALS,
  SIGNATURES,
  SPENT_SERIALS,
  TIMES,
  TOKENS,
  UPDATES,
  X509_DEVICES,
  expectResults,
  expectSequences,
} from "../docs/vectors/file.js";
import { withDriver } from "./driver.js";

const DAY = 86_400;
const CHECKS = { bls: blstBls, device: nativeSignatures };
const [PINS] = BUNDLES as [BundleCase];
const hex = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString("hex");

/** Returns a copy for every `step`th byte, with one bit of that byte changed. */
function* changed(bytes: Uint8Array, step: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += step) yield bytes.with(at, (bytes[at] as number) ^ (1 << (at % 8)));
}

function codeOf(verify: () => unknown): string {
  try {
    verify();
    return "accepted";
  } catch (error) {
    if (error instanceof SwarmkeepError) return error.code;
    throw error;
  }
}

describe("the C library's verification", () => {
  withDriver((call) => {
    const verify = (bundle: Uint8Array, { rootFingerprint, meshId } = PINS, now: number | null = null) =>
      call("bundle", rootFingerprint, meshId, now, bundle);
    const trust = async (bundle: Uint8Array, pins = PINS): Promise<void> => {
      expect((await verify(bundle, pins)).code).to.equal("accepted");
    };

    it("has the results of the signatures", () =>
      expectResults(SIGNATURES, async ({ algorithm, key, message, signature }) => {
        return (await call("signature", -algorithm, key, message, signature)).code;
      }));

    it("has the results of the bundles", () =>
      expectResults(BUNDLES, async (one) => {
        const { code, numbers } = await verify(one.bundle, one, one.now);
        if (code === "accepted") expect(numbers, one.name).to.deep.equal([one.generation]);
        return code;
      }));

    it("has the results of the updates", () =>
      expectSequences(UPDATES, async () => {
        await call("forget");
        return async (step) => {
          const [keys, former] = [step.groupKeys, step.groupKeys?.former];
          const roots = [step.rootFingerprint, step.laterRoot, step.recovered];
          const place = [step.meshId, step.anchor, step.registry, step.revocationList];
          const group = [keys?.bls, keys?.ed25519, former?.bls, former?.ed25519];
          const rest = [step.chainId, keys?.generation, former && former.since + DAY, step.now, step.bundle];
          const { code, numbers } = await call("update", ...roots, ...place, ...group, ...rest);
          if (code === "accepted" && step.expect === code)
            expect(numbers, step.name).to.deep.equal([step.generation, step.isNew, step.hasHandover].map(Number));
          return code;
        };
      }));

    it("has the results of the times", async () => {
      for (const steps of TIMES) {
        const [first] = steps as [(typeof steps)[number]];
        await trust(first.bundle, { ...first, now: null });
        await expectResults(steps, async ({ seat, nonce, answer, roundTrip }) => {
          return (await call("time", seat, nonce, answer, roundTrip)).code;
        });
        const { numbers } = await call("agree", 2 * first.clock);
        expect(numbers, first.name).to.deep.equal([Number(first.isAgreed), 2 * first.clockAfter]);
      }
    });

    it("has the results of the X.509 certificates, but refuses twins, and keys and sizes that no agent has", () =>
      expectResults(X509_DEVICES, async (one) => {
        await trust(one.bundle, one);
        const { code, numbers, values } = await call("leaf", one.now, one.certificate);
        if (one.certificate.length > 4_096 || /RSA|P-384|twin\b/.test(one.name)) {
          expect(code, one.name).not.to.equal("accepted");
          return one.expect;
        }
        if (code === "accepted" && one.expect === code)
          expect([numbers[0], String(values[1])], one.name).to.deep.equal([one.index, one.scope]);
        return code;
      }));

    it("has the results of the tokens", () =>
      expectResults(TOKENS, async (one) => {
        const { code, numbers, values } = await call("token", one.token);
        if (code === "token-damaged") return one.expect === "join-token-cut" ? one.expect : "bad-join-token";
        const [, scope, secret, root, laterRoot] = values;
        const content = one as unknown as Record<string, Uint8Array | null>;
        expect(one, one.name).to.include({ index: numbers[0], scope: String(scope), code: String(secret) || null });
        expect([root, laterRoot].map(hex)).to.deep.equal([content["rootFingerprint"], content["laterRoot"]].map(hex));
        expect(numbers[5]).to.equal(one.groupKeys?.former ? one.groupKeys.former.since + DAY : 0);
        return code;
      }));

    async function issue(one: IssuanceCase): Promise<string> {
      await trust(one.bundle);
      await call("key", one.algorithm === COSE_ALG.eddsa ? 32 : 65, one.secret);
      const state = [one.token, one.period, one.k, one.certificate, one.hasX509 === false];
      const { code, numbers, values } = await call("issuance", ...state, one.seat, one.now, one.answer);
      // ECDSA's signatures differ, and with the proof of possession also the signature that covers it.
      const comparable = (request: Uint8Array | undefined): string =>
        one.algorithm === COSE_ALG.eddsa
          ? hex(request)
          : hex(request).replaceAll(/(?:0f5840.{128}(?=1080))|.{128}$/g, "");
      expect(comparable(values[0]), one.name).to.equal(comparable(one.request));
      if (code === "accepted" && one.expect === code)
        expect(numbers.slice(1), one.name).to.deep.equal([one.nextPeriod, one.nextK]);
      return code;
    }

    it("has the requests and results of the joins and renewals under the Ed25519 key", () =>
      expectResults(
        [...JOINS, ...RENEWALS].filter(({ groupAlgorithm }) => groupAlgorithm === COSE_ALG.eddsa),
        issue,
      ));

    it("has the results of the spent serials", () =>
      expectResults(SPENT_SERIALS, async ({ bundle, seat, request, period, signature }) => {
        await trust(bundle);
        return (await call("spent", seat, request, period, signature)).code;
      }));

    it("refuses a changed bundle with the code of swarmkeep/verify", async () => {
      const whole = BUNDLES.filter((one) => one.expect === "accepted" && one.bundle.length < 5_000)
        .filter(({ needs }) => needs?.includes("root-history") === true && needs.includes("bls"))
        .at(0) as BundleCase;
      for (const bundle of changed(whole.bundle, 13)) {
        const expected = codeOf(() => verifyBundle(bundle, { ...whole, now: whole.now ?? undefined }, CHECKS));
        expect((await verify(bundle, whole, whole.now)).code, hex(bundle)).to.equal(expected);
      }
    });

    it("refuses a changed X.509 certificate, as swarmkeep/verify does", async () => {
      const [one] = X509_DEVICES as [(typeof X509_DEVICES)[number]];
      const trusted = verifyBundle(one.bundle, one, CHECKS);
      await trust(one.bundle, one);
      for (const certificate of changed(one.certificate, 1)) {
        const expected = codeOf(() => verifyDeviceCertificate(certificate, trusted, one.now, CHECKS.device));
        // Of a name with two defects, the two find different ones first.
        const kindOf = (code: string): string => code.replace("name-not-allowed", "malformed");
        expect(kindOf((await call("leaf", one.now, certificate)).code), hex(certificate)).to.equal(kindOf(expected));
      }
    });
  });
});
