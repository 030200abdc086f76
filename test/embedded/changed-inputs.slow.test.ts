/**
 * The C library, under the sanitizers, and `swarmkeep/verify` judge the same changed inputs. Most are signed again, so
 * that every check is reached. SWARMKEEP_CHANGES_SEED chooses other changes.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { certificate, proofItems } from "../../scripts/tooling/docs/vectors/device-objects.js";
import { DOMAIN, FIRST, NOW, SECOND, type Signer, headerOf, keyOf } from "../../scripts/tooling/docs/vectors/keys.js";
import { p256Signer } from "../../scripts/tooling/docs/vectors/keys.js";
import { written } from "../../scripts/tooling/docs/vectors/tokens.js";
import * as made from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { type MeshTrust, decodeCertificate, encodeX509Certificate, verifyBundle } from "../../src/api/verify.js";
import { verifyDeviceCertificate } from "../../src/api/verify.js";
import { type CborValue, encodeCbor } from "../../src/base/encoding/cbor.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { COSE_ALG, COSE_TYP } from "../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { CHECK_DIGITS, PREFIX, decodeJoinToken, fromTokenText } from "../../src/ca/client/provisioning/join-token.js";
import type { CommitteeMember } from "../../src/ca/core/committee-list.js";
import { answerTime, verifySignedTime } from "../../src/ca/core/signed-time.js";
import { BUNDLES, CRLS, type Case, TIMES, TOKENS, type TimeStep, X509_DEVICES } from "../docs/vectors/file.js";
import { headOfList, standingIn } from "../docs/vectors/revocations.js";
import { IS_LONG_RUN } from "../long-run.js";
import { type Result, withDriver } from "./driver.js";
import { Mutator, signedPartOf } from "./mutations.js";

const CHECKS = { bls: blstBls, device: nativeSignatures };
const SEED = process.env["SWARMKEEP_CHANGES_SEED"] ?? "1";
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const valid = <T extends Case>(cases: readonly T[]): T[] => cases.filter((one) => one.expect === "accepted");

/** A result's code, and the values that the two have read from an accepted input. */
interface Verdict {
  readonly code: string;
  readonly values: readonly (number | string)[];
  readonly message?: string;
}

interface Trial {
  readonly input: Uint8Array;
  readonly inNode: () => Verdict["values"];
  readonly inC: () => Promise<Result>;
}

/** The end of the address of a delta list, with the byte that follows it in a list. */
const DELTA_ADDRESS = "-delta.crl0";

/** The intended differences on such inputs. embedded/README.md lists all, under "Differences from swarmkeep/verify". */
const BY_DESIGN: Readonly<Record<string, (node: Verdict, c: Verdict, input: Uint8Array) => boolean>> = {
  x509: (node, c) => c.code === "malformed" && /is a duplicate or not in ascending order/.test(node.message ?? ""),
  crl: (node, c, input) => {
    const isBefore1970 = c.code === "accepted" && Number(node.values[1]) < 60;
    const hasOtherAddress =
      !Buffer.from(input).includes(DELTA_ADDRESS) && Buffer.from(input).includes("551d2e", 0, "hex");
    return isBefore1970 || (hasOtherAddress && /not in the required encoding/.test(node.message ?? ""));
  },
};

function verdictInNode(judge: Trial["inNode"]): Verdict {
  try {
    return { code: "accepted", values: judge() };
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    const code = /^(bad-join-token|join-token-cut)$/.test(error.code) ? "token-damaged" : error.code;
    return { code, values: [], message: error.message };
  }
}

/** Runs `count` trials, or 25 times as many in the long run. They have to reach at least the given results. */
async function compare(
  kind: string,
  count: number,
  reaches: string[],
  make: (random: Mutator) => Trial,
): Promise<void> {
  const [reached, differences] = [new Set<string>(), [] as string[]];
  for (let at = 0; at < count * (IS_LONG_RUN ? 25 : 1); at++) {
    const { input, inNode, inC } = make(new Mutator(`${SEED} ${kind} ${at}`));
    const [node, { code, numbers, values }] = [verdictInNode(inNode), await inC()];
    const read = node.values.map((like, i) => (typeof like === "number" ? Number(numbers[i]) : String(values[i])));
    const c = { code, values: read };
    reached.add(node.code);
    if (code === node.code && String(read) === String(node.values)) continue;
    if (BY_DESIGN[kind]?.(node, c, input) === true) continue;
    differences.push(`${kind} ${at}: Node ${JSON.stringify(node)}, C ${JSON.stringify(c)}, input ${hex(input)}`);
  }
  expect(differences.length, `\n${differences.slice(0, 10).join("\n")}\n`).to.equal(0);
  expect([...reached]).to.include.members(["accepted", ...reaches]);
}

/** Changes a certificate or a revocation list, and mostly signs it again. */
function reissued(random: Mutator, encoded: Uint8Array, signer: Signer): Uint8Array {
  if (random.below(8) === 0) return random.der(encoded);
  const tbs = random.der(signedPartOf(encoded));
  return encodeX509Certificate(tbs, keyOf(signer).type, signer.sign(tbs));
}

/** Times of heads: at their end, at the re-key, and as far ahead as is allowed. */
const ISSUED = [NOW - 3_600, made.SINCE, NOW + 60];
const NEW_ROOT = made.root(p256Signer("new root"), { name: "New root" });
const RENEWED = made.root(made.ROOT.key, { notAfter: made.ROOT_ENDS + made.YEAR });
const REPLACED = { crosses: [made.cross(NEW_ROOT, FIRST)], steps: [made.replacement(1, made.ROOT, NEW_ROOT)] };

/** Changes one part of a bundle, and has its signer sign it again. */
function changedParts(random: Mutator): made.BundleParts {
  const rewrite = (payload: Uint8Array) => random.cbor(payload);
  const { ROOT, CROSS_1, LIST_2, TO_SECOND } = made;
  const renewed = () => made.renewal({ ...ROOT, certificate: reissued(random, RENEWED.certificate, ROOT.key) });
  return random.pick<() => made.BundleParts>([
    () => ({ root: { ...ROOT, certificate: reissued(random, ROOT.certificate, ROOT.key) }, list: null }),
    () => ({ crosses: [reissued(random, CROSS_1, ROOT.key)], list: null }),
    () => ({ crosses: [CROSS_1, reissued(random, made.CROSS_2, ROOT.key)], list: LIST_2, successions: [TO_SECOND] }),
    () => ({ list: made.committee(FIRST, { rewrite }) }),
    () => ({ list: LIST_2, successions: [random.value(TO_SECOND)] }),
    () => ({ list: null, history: made.history(FIRST, [renewed()]) }),
    () => ({
      ...REPLACED,
      list: null,
      history: made.history(FIRST, REPLACED.steps, { formerCross: CROSS_1, rewrite }),
    }),
    () => ({
      crosses: [made.CROSS_2],
      list: null,
      history: made.history(SECOND, [made.renewal(RENEWED)], { earlier: [FIRST], rewrite }),
    }),
  ])();
}

describe("the C library and swarmkeep/verify", function () {
  this.timeout(1_200_000);

  withDriver((call) => {
    const { rootFingerprint, meshId } = made.PINS;

    async function trusting(bundle: Uint8Array): Promise<MeshTrust> {
      expect((await call("bundle", rootFingerprint, meshId, 0, bundle)).code).to.equal("accepted");
      return verifyBundle(bundle, { rootFingerprint, meshId, now: "unknown" }, CHECKS);
    }

    it("agree on changed tokens with a correct checksum", () => {
      const contents = valid(TOKENS)
        .filter(({ token }) => token.startsWith(PREFIX))
        .map(({ token }) => Uint8Array.from(fromTokenText(token.slice(PREFIX.length, -CHECK_DIGITS))));
      return compare("token", 600, ["token-damaged"], (random) => {
        const input = random.cbor(random.pick(contents));
        const inNode = () => {
          const { provisioning, code } = decodeJoinToken(written(input));
          return [provisioning.index, provisioning.scope, code?.characters ?? ""];
        };
        return { input, inNode, inC: () => call("token", written(input)) };
      });
    });

    const ofBundle = (input: Uint8Array, root: Uint8Array): Trial => ({
      input,
      inNode: () => [verifyBundle(input, { rootFingerprint: root, meshId, now: NOW }, CHECKS).generation],
      inC: () => call("bundle", root, meshId, NOW, input),
    });

    it("agree on changed bundles", () => {
      const originals = valid(BUNDLES).filter(({ bundle }) => bundle.length < 5_000);
      return compare("bundle", 100, ["malformed", "bad-signature", "wrong-mesh"], (random) => {
        const one = random.pick(originals);
        return ofBundle(random.below(8) === 0 ? one.bundle : random.cbor(one.bundle), one.rootFingerprint);
      });
    });

    it("agree on bundles of which one part was changed and signed again", () =>
      compare("bundle's part", 300, ["malformed", "wrong-kind", "bad-signature"], (random) => {
        const parts = changedParts(random);
        return ofBundle(made.bundle(parts), sha256((parts.root ?? made.ROOT).certificate));
      }));

    it("agree on changed times", async () => {
      const { seat, nonce, answer, bundle } = valid(TIMES.flat())[0] as TimeStep;
      const { externalAad, committee } = await trusting(bundle);
      const member = committee?.members[seat - 1] as CommitteeMember;
      await compare("time", 100, ["malformed", "bad-signature", "message-stale"], (random) => {
        const seconds = random.pick([0, NOW, 2 ** 32, 2 ** 40 + 1, 2 ** 53 - 1]);
        const signed = () => answerTime(encodeCbor(nonce), externalAad, seconds, made.memberKey(seat).sign);
        const input = random.below(5) === 0 ? signed() : random.cbor(answer);
        const roundTrip = random.pick([0, 100, 20_000, 20_001]);
        const inNode = () => (verifySignedTime(input, { member, externalAad, nonce, roundTrip }, blstBls), []);
        return { input, inNode, inC: () => call("time", seat, nonce, input, roundTrip) };
      });
    });

    it("agree on changed proofs", async () => {
      const trust = await trusting(made.BUNDLE_2);
      const reaches = ["malformed", "not-listed", "head-stale", "head-future", "bad-signature"];
      await compare("proof", 200, reaches, (random) => {
        const [index, signer] = [random.pick([0, 260, 767]), random.pick([FIRST, SECOND]).ed25519];
        const items: CborValue[] = proofItems({
          signer,
          index,
          issued: random.pick(ISSUED),
          revoked: [random.pick([index, index ^ 1])],
        });
        const head = random.value(items[0] as CborValue);
        const signed = encodeCbor(["Signature1", headerOf(COSE_ALG.eddsa, COSE_TYP.drlHead), DOMAIN, encodeCbor(head)]);
        const input =
          random.below(3) === 0
            ? random.cbor(encodeCbor(items))
            : encodeCbor(items.with(0, head).with(2, signer.sign(signed)));
        const inNode = () => Object.values(standingIn(input, index, trust, NOW, CHECKS)).map(Number);
        return { input, inNode, inC: () => call("proof", index, NOW, input) };
      });
    });

    it("agree on changed revocation lists", async () => {
      const [trust, originals] = [await trusting(made.BUNDLE_1), valid(CRLS)];
      await compare("crl", 400, ["malformed", "wrong-kind", "head-stale", "head-future"], (random) => {
        const input = reissued(random, random.pick(originals).crl, FIRST.ed25519);
        const now = random.pick([NOW, NOW, NOW - 161, NOW + 3_500]);
        const inNode = () => Object.values(headOfList(input, trust, now, CHECKS));
        return { input, inNode, inC: () => call("crl", now, input) };
      });
    });

    it("agree on the decoding of changed compact certificates", () => {
      const devices = [FIRST.ed25519, made.ROOT.key];
      const signer = { ...FIRST.ed25519, sign: () => new Uint8Array(64) };
      return compare("compact", 600, ["malformed", "wrong-kind"], (random) => {
        const fields = { signer, device: random.pick(devices), scope: random.pick(["geo:u33d", "grp:city/lamps"]) };
        const input = random.pick([
          () => random.bytes(certificate(fields)),
          () => certificate({ ...fields, header: random.cbor(headerOf(COSE_ALG.eddsa, COSE_TYP.certificate)) }),
          ...Array<() => Uint8Array>(3).fill(() =>
            certificate({ ...fields, rewrite: (claims) => random.cbor(claims) }),
          ),
        ])();
        const inNode = () => {
          const { notBefore, expires, generation, index, deviceClass, scope } = decodeCertificate(input);
          return [notBefore, expires, generation, index, deviceClass, scope];
        };
        return { input, inNode, inC: () => call("compact", input) };
      });
    });

    it("agree on changed X.509 certificates", async () => {
      const trust = await trusting(made.BUNDLE_1);
      const originals = valid(X509_DEVICES).filter(
        (one) => one.certificate.length < 2_000 && !/RSA|P-384|twin\b/.test(one.name),
      );
      await compare("x509", 800, ["malformed", "wrong-kind", "name-not-allowed", "bad-signature"], (random) => {
        const input = reissued(random, random.pick(originals).certificate, FIRST.ed25519);
        const inNode = () => {
          const { index, scope } = verifyDeviceCertificate(input, trust, NOW, CHECKS.device);
          return [index, scope];
        };
        return { input, inNode, inC: () => call("leaf", NOW, input) };
      });
    });
  });
});
