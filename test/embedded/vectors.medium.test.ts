/** The C library runs the published vectors of all that it does. */
import { readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";

import { COSE_ALG } from "../../src/base/statements/cose.js";
import {
  BUNDLES,
  type BundleCase,
  CRLS,
  CROSS_ORDER,
  type IssuanceCase,
  JOINS,
  PROOFS,
  RENEWALS,
  SIGNATURES,
  SPENT_SERIALS,
  TEXT,
  TIMES,
  TOKENS,
  UPDATES,
  X509_DEVICES,
  X509_ENCODINGS,
  expectResults,
  expectSequences,
} from "../docs/vectors/file.js";
import { withDriver } from "./driver.js";

const DAY = 86_400;
const [PINS] = BUNDLES as [BundleCase];
const hex = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString("hex");

/** The sections for what the library does not do. */
const NOT_RUN = {
  jointSignatures: "The library has no joint shards.",
};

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
      const { code, numbers, values } = await call(
        "issuance",
        ...state,
        one.seat,
        one.now,
        one.answer,
        one.groupAlgorithm === COSE_ALG.bls,
      );
      // ECDSA's signatures differ, and with the proof of possession also the signature that covers it.
      const comparable = (request: Uint8Array | undefined): string =>
        one.algorithm === COSE_ALG.eddsa ? hex(request) : hex(request).replaceAll(/(?:155840.{128}5840)?.{128}$/g, "");
      expect(comparable(values[0]), one.name).to.equal(comparable(one.request));
      if (code === "accepted" && one.expect === code)
        expect(numbers.slice(1), one.name).to.deep.equal([one.nextPeriod, one.nextK]);
      return code;
    }

    it("has the requests and results of the joins and renewals", () => expectResults([...JOINS, ...RENEWALS], issue));

    it("has the results of the spent serials", () =>
      expectResults(SPENT_SERIALS, async ({ bundle, seat, request, period, signature }) => {
        await trust(bundle);
        return (await call("spent", seat, request, period, signature)).code;
      }));

    it("has the results of the order of cross-certificates", () =>
      expectResults(CROSS_ORDER, async (one) => {
        await trust(one.bundle, one);
        return (await call("order", one.stored, one.offered)).code;
      }));

    it("has the results of the proofs", () =>
      expectResults(PROOFS, async (one) => {
        await trust(one.bundle, one);
        const { code, numbers } = await call("proof", one.index, one.now, one.proof);
        if (code === "accepted" && one.expect === code)
          expect(numbers, one.name).to.deep.equal([one.number, one.issued, one.expires, Number(one.isListed)]);
        return code;
      }));

    it("has the results of the revocation lists", () =>
      expectResults(CRLS, async (one) => {
        await trust(one.bundle, one);
        const { code, numbers } = await call("crl", one.now, one.crl);
        if (code === "accepted" && one.expect === code)
          expect(numbers, one.name).to.deep.equal([one.number, one.issued, one.expires]);
        return code;
      }));

    it("accepts the X.509 certificates that members build, with their index and scope", async () => {
      await trust(PINS.bundle);
      await expectResults(
        X509_ENCODINGS.filter((one) => one.expect === "accepted"),
        async (one) => {
          const { code, numbers, values } = await call("leaf", one.notBefore, one.certificate);
          if (code === "accepted")
            expect([numbers[0], String(values[1])], one.name).to.deep.equal([one.index, one.scope]);
          return code;
        },
      );
    });
  });

  it("runs each section of the vectors, or has a reason not to", () => {
    const source = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
    const tests = readdirSync(import.meta.dirname).filter((name) =>
      /(vectors|neighbours?)\.(\w+\.)?test\.ts$/.test(name),
    );
    const [reader, code] = [
      source("../docs/vectors/file.ts"),
      tests
        .map(source)
        .join()
        .replaceAll(/^import [^;]*;/gm, ""),
    ];
    const isRun = (section: string): boolean => {
      const constant = new RegExp(`const (\\w+) = \\w+<\\w+>\\("${section}"\\)`).exec(reader)?.[1];
      return constant !== undefined && new RegExp(`\\b${constant}\\b`).test(code);
    };
    const sections = Object.keys(JSON.parse(TEXT) as object).filter((name) => !["format", "parts"].includes(name));
    expect(sections.filter((section) => !isRun(section))).to.have.members(Object.keys(NOT_RUN));
  });
});
