/** The checks of `swarmkeep/verify`, as called from plain JavaScript: without a time, or with an argument left out. */
import { mock } from "node:test";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import * as verify from "../../../src/api/verify.js";
import { TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { loadChecks } from "../../../src/device/open.js";
import { sampleTerms } from "../../shards/keys/fuzz-targets.js";
import * as fixtures from "./fixtures.js";
import { enrolRequest, enrolment, own } from "./issuance-fixture.js";

const { NOW, externalAad, meshId, seed } = fixtures;
const YEAR = 365 * 86_400;
const EDDSA = verify.COSE_ALG.eddsa;
const LEFT_OUT = [undefined, null, NaN, "", []];
const BAD_TIMES = [null, NaN, Infinity, -1, 1_000 * NOW, new Date(1_000 * NOW), String(NOW), BigInt(NOW), "", []];

/** A valid call. */
interface Call {
  /** The arguments by name. */
  readonly values: Readonly<Record<string, unknown>>;
  /** The arguments that form one object, at the place of the first of them. */
  readonly grouped?: readonly string[];
  readonly worksWithoutClock?: boolean;
  /** Arguments other than `now` that may be left out. */
  readonly optional?: readonly string[];
}

async function validCalls(): Promise<Record<string, Call>> {
  const checks = await loadChecks();
  const { bls, device: signatures } = checks;
  const [now, device, fields] = [NOW, fixtures.ed25519Holder(), fixtures.certificateFields()];
  const trust = { ...fixtures.trust, meshId };
  // Some checks depend on the time only through the previous keys.
  const former = { generation: trust.generation, keys: trust.keys, since: NOW };
  const rekeyed = { ...trust, generation: trust.generation + 1, former };
  const certificate = fixtures.issue({}, EDDSA);
  const drlProof = fixtures.listProof({ algorithm: EDDSA });
  const proof = verify.decodeDrlProof(drlProof);
  // A missing index must not count as device 0.
  const firstWord = verify.decodeDrlProof(fixtures.listProof({ algorithm: EDDSA, index: 1 }));
  const [challenge, channelBinding, audience, scope] = [seed("challenge"), seed("connection"), "gate 7", "geo:u33"];
  const shown = { certificate, drlProof, challenge, audience, externalAad };
  const presentation = await verify.makePresentation({ ...shown, ...device });
  const answer = verify.decodeAnswer(verify.decodePresentation(presentation).answer);
  const memory = "a new one for each call";
  const root = await fixtures.makeRoot();
  const rootCertificate = verify.decodeX509Certificate(root, "root");
  const cross = await fixtures.makeCrossCertificate(root);
  const crossCertificate = verify.decodeX509Certificate(cross, "cross");
  const seat = { seat: 1, account: meshId.slice(12), endpoint: "", tlsPin: meshId, scope: "" };
  const members = [{ ...seat, blsKey: trust.keys.bls, ed25519Key: trust.keys.ed25519 }];
  const listed = verify.committeeListPayload({ generation: 1, epoch: 1, tick: 1, issued: now, members });
  const committeeList = verify.encodeCommitteeList(
    listed,
    fixtures.groupSign(verify.COSE_ALG.bls, verify.committeeListToSign(externalAad, listed)),
  );
  const bundle = verify.encodeBundle({ root, crossCertificates: [cross], committeeList: undefined });
  const pins = { rootFingerprint: sha256(root), now };
  const authority = verify.meshAuthority(fixtures.facts);
  const leaf = fixtures.signX509(verify.deviceCertificateToSign(fields, [], authority));
  const member = fixtures.signX509(verify.memberCertificateToSign(fixtures.memberFields(), authority));
  const list = { number: 7, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [] };
  const crl = fixtures.signX509(verify.crlToSign(list, authority));
  const issuer = { authority, groupKey: trust.keys.ed25519 };
  const gateway = { account: seed("account").slice(12), certificate: fixtures.issue({ deviceClass: 2 }, EDDSA) };
  const candidacy = await verify.signCandidacy({ ...gateway, expiry: now + 600, channelBinding }, device, externalAad);
  const revoking = { index: fields.index, reason: 1, expiry: now + 600, channelBinding, subject: certificate } as const;
  const revocation = await verify.signDeviceRevocation(revoking, device, externalAad);
  const renewing = { ...enrolRequest, kind: verify.REQUEST_KIND.renew, key: device.key, certificate };
  const renewal = verify.decodeRequest(await verify.signRequest(renewing, device, externalAad));
  const terms = verify.shardMapPayload({
    ...sampleTerms,
    generation: trust.generation,
    validFrom: now,
    validUntil: now + 60,
  });
  const map = verify.encodeShardMap(
    terms,
    fixtures.groupSign(verify.COSE_ALG.bls, verify.shardMapToSign(externalAad, terms)),
  );
  const text = seed("text");
  const hashes = { policyHash: sha256(text), evidenceHash: sha256(text), recordHash: text };
  const head = { head: proof.head, bls: new Uint8Array(96), ed25519: null };
  const claimed = { ...hashes, head, kind: 1, channelBinding, identity: certificate } as const;
  const claim = await verify.signAttestationClaim(claimed, device, externalAad);
  const signedText = { message: text, signature: await device.sign(text) };
  const byGroup = { message: text, signature: fixtures.groupSign(EDDSA, text) };
  const csr = await verify.makeCertificateRequest({ commonName: "lamp", key: own.key, names: [] }, async (toSign) =>
    own.sign(toSign),
  );

  const ofPresentation = { trust, presentation, challenge, audience, scope, now, memory, checks };
  const message = await fixtures.signedMessage();
  const ofMessage = { trust, message, audience: "telemetry", scope, now, memory, checks };
  const [worksWithoutClock, pinned] = [true, Object.keys(pins)];
  return {
    verifyPresentation: { values: ofPresentation, grouped: Object.keys(ofPresentation), worksWithoutClock },
    verifyMessage: { values: ofMessage, grouped: Object.keys(ofMessage) },
    verifyCertificate: { values: { certificate, trust, now, checks } },
    checkValidity: { values: { fields, now } },
    checkCertificateSignature: { values: { certificate: verify.decodeCertificate(certificate), trust, checks } },
    checkAnswerSignature: { values: { answer, key: device.key, externalAad, signatures } },
    verifyDrlHead: { values: { proof, trust, now, memory, checks }, worksWithoutClock },
    verifyDrlProof: {
      values: { firstWord, index: 1, trust, now, memory, checks },
      grouped: ["trust", "now", "memory", "checks"],
      worksWithoutClock,
    },
    checkNotRevoked: { values: { firstWord, index: 1 } },
    verifyBundle: { values: { bundle, ...pins, checks }, grouped: pinned, worksWithoutClock },
    nextBundle: {
      values: { last: bundle, bundle, ...pins, checks },
      grouped: pinned,
      worksWithoutClock,
      optional: ["last"],
    },
    verifyRootCertificate: { values: { root, signatures } },
    expectUsableRoot: { values: { rootCertificate, now } },
    verifyCrossCertificate: { values: { cross, rootCertificate, signatures } },
    isIssuedBy: { values: { crossCertificate, rootCertificate, signatures } },
    verifyDeviceCertificate: { values: { leaf, trust, now, signatures } },
    verifyMemberCertificate: { values: { member, trust, now, signatures } },
    trusted: { values: { leaf: verify.decodeDeviceCertificate(leaf), trust, now, signatures } },
    checkSignedBySwarm: {
      values: { leaf: verify.decodeDeviceCertificate(leaf).x509, key: issuer.groupKey, signatures },
    },
    isSignedByDevice: { values: { renewal, key: device.key, externalAad, signatures } },
    verifyAuthority: { values: { own: fixtures.signX509(verify.authorityToSign(cross)), cross, signatures } },
    verifyCommitteeList: { values: { committeeList, trust, bls } },
    verifyCrl: { values: { crl, issuer, now, signatures } },
    verifyCandidacy: { values: { candidacy, trust, now, checks } },
    verifyDeviceRevocation: { values: { revocation, rekeyed, checks, now }, worksWithoutClock },
    checkRequest: { values: { renewal, rekeyed, checks, cache: {}, now }, worksWithoutClock, optional: ["cache"] },
    checkManifest: {
      values: { ...enrolment, index: enrolRequest.index, enrolment },
      grouped: [...Object.keys(enrolment), "index"],
      optional: Object.keys(enrolment).filter((name) => name !== "salt" && name !== "key"),
    },
    verifyShardMap: { values: { map, rekeyed, now, bls }, worksWithoutClock },
    verifyAttestationRequest: { values: { request: { claim, policy: text, evidence: text }, trust, now, checks } },
    verifyCertificateRequest: { values: { csr, signatures } },
    verifyByDevice: { values: { key: device.key, ...signedText, signatures } },
    verifyByGroup: { values: { algorithm: EDDSA, keys: trust.keys, ...byGroup, checks }, optional: ["algorithm"] },
  };
}

describe("the checks of swarmkeep/verify", () => {
  let calls: Record<string, Call>;
  const taking = (argument: string): [string, Call][] =>
    Object.entries(calls).filter(([, { values }]) => argument in values);

  /** Returns "accepted", or the code or name of the error. */
  function outcome(name: string, changes: Readonly<Record<string, unknown>>, systemTime = NOW): string {
    const { values, grouped = [] } = calls[name] ?? expect.fail(name);
    const memory = new verify.HeadMemory(undefined, () => undefined);
    const all: Record<string, unknown> = { ...values, memory, ...changes };
    const group = Object.fromEntries(grouped.map((field) => [field, all[field]]));
    const given = Object.keys(values).flatMap((field) =>
      grouped.includes(field) ? (field === grouped[0] ? [group] : []) : [all[field]],
    );
    const check = Reflect.get(verify, name) as (...given: unknown[]) => Partial<verify.Refused> | undefined;
    const clock = mock.method(Date, "now", () => 1_000 * systemTime);
    try {
      const result = check(...given);
      if (/^(is|verifyBy)/.test(name)) return result ? "accepted" : "false";
      return result?.refusal?.code ?? "accepted";
    } catch (error) {
      return error instanceof verify.SwarmkeepError ? error.code : String(error);
    } finally {
      clock.mock.restore();
    }
  }

  before(async () => void (calls = await validCalls()));

  it("a check without `now` judges at the system's time", () => {
    for (const [name] of taking("now")) {
      expect(outcome(name, { now: undefined }), name).to.equal("accepted");
      const later = outcome(name, { now: NOW + YEAR });
      expect(later, name).to.be.oneOf(["expired", "head-stale", "message-stale", "generation-old", "wrong-kind"]);
      expect(outcome(name, { now: undefined }, NOW + YEAR), name).to.equal(later);
      expect(outcome(name, {}, NOW + YEAR), name).to.equal("accepted");
    }
  });

  it("a check works without a clock only if it is told so, and otherwise says that it needs one", () => {
    for (const [name, { worksWithoutClock }] of taking("now")) {
      const expected = worksWithoutClock === true ? "accepted" : "bad-time";
      expect(outcome(name, { now: "unknown" }, NOW + YEAR), name).to.equal(expected);
    }
  });

  it("a check throws for a time that is not in seconds since 1970", () => {
    for (const [name] of taking("now")) {
      for (const now of BAD_TIMES) expect(outcome(name, { now }), `${name} at ${String(now)}`).to.equal("bad-time");
    }
  });

  it("a check of revocation throws without a memory", () => {
    for (const [name] of taking("memory")) {
      for (const memory of [...LEFT_OUT, {}]) expect(outcome(name, { memory }), name).to.equal("memory-missing");
    }
  });

  it("no check accepts anything if a required argument is missing or empty", () => {
    const accepted = Object.entries(calls).flatMap(([name, { values, optional = [] }]) => {
      expect(outcome(name, {}), name).to.equal("accepted");
      const required = Object.keys(values).filter((field) => field !== "now" && !optional.includes(field));
      return required.flatMap((field) =>
        LEFT_OUT.filter((value) => outcome(name, { [field]: value }) === "accepted").map(
          (value) => `${name} with ${field} = ${String(value)}`,
        ),
      );
    });
    expect(accepted).to.deep.equal([]);
  });

  it("no check accepts anything if the verification of signatures or the memory's storage fails", () => {
    const fail = (): never => expect.fail("out of order");
    for (const answer of [fail, () => false]) {
      const broken = new Proxy({}, { get: () => answer });
      const changes = { checks: { bls: broken, device: broken }, signatures: broken, bls: broken };
      for (const [name] of Object.keys(changes).flatMap(taking)) {
        expect(outcome(name, changes), name).not.to.equal("accepted");
      }
    }
    for (const [name] of taking("memory")) {
      for (const memory of [new verify.HeadMemory(undefined, fail), new verify.HeadMemory(undefined, () => {}, fail)]) {
        expect(outcome(name, { memory }), name).to.contain("out of order");
      }
    }
  });

  it("a verifier that has outlived its bundle accepts no device", () => {
    const certificates = ["verifyCertificate", "verifyDeviceCertificate", "verifyMemberCertificate"];
    for (const name of ["verifyPresentation", "verifyMessage", "verifyShardMap", ...certificates]) {
      const until = (notAfter: number): string => {
        const trust = { ...fixtures.trust, meshId, validity: { notAfter } };
        return outcome(name, { trust, rekeyed: trust });
      };
      expect([until(NOW), until(NOW - 1)], name).to.deep.equal(["accepted", "expired"]);
    }
  });

  it("a verifier accepts a shard map only from its start to the end of its grace period", () => {
    const end = NOW + 60 + sampleTerms.graceSeconds;
    const found = [NOW - 1, NOW, end - 1, end].map((time) => outcome("verifyShardMap", { now: undefined }, time));
    expect(found).to.deep.equal(["map-pending", "accepted", "accepted", "map-ended"]);
  });

  it("a request under the previous group keys is refused after the transition period", () => {
    for (const name of ["checkRequest", "verifyDeviceRevocation"]) {
      const at = (time: number): string => outcome(name, { now: undefined }, time);
      const end = NOW + TRANSITION_SECONDS;
      expect([at(end - 1), at(end)], name).to.deep.equal(["accepted", "generation-old"]);
    }
  });

  it("a verifier that passes no challenge gets a refusal with a code", () => {
    expect(outcome("verifyPresentation", { challenge: undefined })).to.equal("wrong-challenge");
  });

  it("nextBundle does not start afresh from a last bundle of another type", () => {
    const bundle = calls["nextBundle"]?.values["bundle"] as Uint8Array;
    for (const last of [bundle.slice().buffer, fixtures.hex(bundle), [...bundle], { bundle }, "", NaN]) {
      expect(outcome("nextBundle", { last })).to.equal("malformed");
    }
  });

  it("a bit that a word lacks never counts as clear", () => {
    for (const bit of [...LEFT_OUT, -1, 256]) expect(verify.isListed(new Uint8Array(32), bit as number)).to.equal(true);
    expect(verify.isListed(new Uint8Array(), 0)).to.equal(true);
  });
});
