/** The explorer's verdict on each kind of object, with each of its sources failing or disagreeing. */
import { generateKeyPairSync } from "node:crypto";
import { mock } from "node:test";

import { expect } from "chai";

import { nobleBls } from "../../src/base/crypto/bls.js";
import { toHex0x } from "../../src/base/encoding/hex.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { COSE_ALG } from "../../src/base/statements/cose.js";
import { encodeBundle } from "../../src/ca/core/bundle.js";
import { committeeListPayload, committeeListToSign, encodeCommitteeList } from "../../src/ca/core/committee-list.js";
import { decodeDrlProof, encodeDrlProof, encodeSignedDrlHead } from "../../src/ca/core/drl.js";
import { makePresentation } from "../../src/ca/core/presentation.js";
import { serverCertificateToSign } from "../../src/ca/core/x509/server-certificate.js";
import { authorityToSign, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import type { Standing } from "../../src/explorer/views/certificates/view.js";
import type { LedgerKeys } from "../../src/explorer/web/judge-evidence.js";
import type { Verdict } from "../../src/explorer/web/verdict.js";
import * as f from "../ca/core/fixtures.js";
import { authority, crlTwinOf, madeTwins, twinOf } from "../issuer/core/made-twins.js";
import { type Answers, FAULTS, STANDING, json, judgeWith } from "./judged.js";

const { NOW, hex } = f;
const DEVICE = 70_000;
const VALID = [
  "certificate",
  "device",
  "member",
  "mesh",
  "keys",
  "root",
  "bundle",
  "proof",
  "head",
  "list",
  "crl",
] as const;
/** Genuine objects of which the page cannot run every check, with the check that stays open. */
const INCOMPLETE = {
  presentation: "Challenge",
  server: "This serial",
  deviceTwin: "P-256 signature",
  memberTwin: "P-256 signature",
  serverTwin: "P-256 signature",
} as const;
type Kind = (typeof VALID)[number] | keyof typeof INCOMPLETE;
const KINDS = [...VALID, ...Object.keys(INCOMPLETE)] as Kind[];
const WITH_PROOF: readonly Kind[] = ["certificate", "device", "server", "deviceTwin", "serverTwin"];

describe("verification in the browser", () => {
  const drlProof = f.listProof({ index: DEVICE });
  const proof = decodeDrlProof(drlProof);
  const standing: Standing = { ...STANDING, committee: [toHex0x(f.memberFields().account)] };
  let objects: Readonly<Record<Kind, Uint8Array>>;
  let others: Readonly<Record<string, Uint8Array>>;
  let trust: LedgerKeys;

  before(async () => {
    mock.method(nobleBls, "verify", blstBls.verify);
    const root = await f.makeRoot();
    const cross = await f.makeCrossCertificate(root);
    const { originals, newer, list } = await madeTwins(NOW);
    const { bls, ed25519 } = f.trust.keys;
    const member = { seat: 1, account: new Uint8Array(20), endpoint: "", tlsPin: f.seed("pin"), scope: "" };
    const members = [{ ...member, blsKey: bls, ed25519Key: ed25519 }];
    const payload = committeeListPayload({ generation: 1, epoch: 1, tick: 1, issued: NOW, members });
    const certificate = f.issue();
    const server = f.signX509(
      serverCertificateToSign(
        { ...f.certificateFields({ key: f.p256Holder().key }), account: f.seed("") },
        ["a.example"],
        authority,
      ),
    );
    const { externalAad } = f;
    objects = {
      certificate,
      ...originals,
      server,
      mesh: f.signX509(authorityToSign(cross)),
      keys: cross,
      root,
      bundle: encodeBundle({ root, crossCertificates: [cross], committeeList: undefined }),
      proof: drlProof,
      head: encodeSignedDrlHead({ head: proof.head, bls: proof.signature, ed25519: null }),
      list: encodeCommitteeList(payload, f.groupSign(COSE_ALG.bls, committeeListToSign(externalAad, payload))),
      crl: list({ thisUpdate: NOW - 300 }),
      presentation: await makePresentation({
        certificate,
        drlProof,
        challenge: f.seed("c"),
        externalAad,
        ...f.ed25519Holder(),
      }),
      deviceTwin: twinOf(originals.device, newer),
      memberTwin: twinOf(originals.member, newer),
      serverTwin: twinOf(server, newer),
    };
    others = {
      issuer: newer.certificate.encoded,
      crlTwin: crlTwinOf(list(), newer),
      message: await f.signedMessage(),
      nothing: new Uint8Array(),
    };
    trust = {
      chainId: f.chainId.toString(),
      meshId: hex(f.meshId),
      anchor: hex(f.anchor),
      registry: hex(f.registry),
      revocationList: hex(f.revocationList),
      rootKey: hex(f.rootHolder.key.bytes),
      generations: [{ generation: 1, bls: hex(bls), ed25519: hex(ed25519), crossCertificate: { der: hex(cross) } }],
    };
  });
  after(() => mock.restoreAll());

  async function judge(object: Kind | Uint8Array, changes: Partial<Answers> = {}, time = NOW): Promise<Verdict> {
    const answers = {
      trust: json(trust),
      standing: json(standing),
      proofs: json({ proof: hex(drlProof) }),
      ...changes,
    };
    const encoded = typeof object === "string" ? objects[object] : object;
    const verdict = await judgeWith(answers, encoded, time, object === "proof" ? DEVICE : undefined);
    const hasPassed = verdict.checks.length > 0 && verdict.checks.every(({ state }) => state === "passed");
    expect(verdict.outcome === "accepted", verdict.words).to.equal(hasPassed);
    return verdict;
  }
  const ledger = (change: Partial<Standing>): Partial<Answers> => ({ standing: json({ ...standing, ...change }) });
  const result = ({ code, outcome }: Verdict): string => code ?? outcome;
  const open = ({ checks }: Verdict): string[] => checks.flatMap(({ title, state }) => (state === "open" ? title : []));

  it("the explorer accepts each kind of object whose checks have all run", async () => {
    for (const kind of VALID) expect(result(await judge(kind)), kind).to.equal("accepted");
  });

  it("the explorer names the check that it cannot run, and does not accept the object", async () => {
    for (const [kind, check] of Object.entries(INCOMPLETE)) {
      const verdict = await judge(kind as Kind);
      expect([verdict.outcome, open(verdict)[0]], kind).to.deep.equal(["unknown", check]);
      expect(verdict.words).to.contain(check);
    }
    expect(open(await judge(drlProof)), "a proof without its device").to.deep.equal(["Device"]);
    const results = [];
    for (const other of Object.values(others)) results.push(result(await judge(other)));
    expect(results).to.deep.equal(["unknown", "unknown-object", "unknown-object", "unknown-object"]);
  });

  for (const source of ["trust", "standing", "proofs"] as const) {
    it(`the explorer's verdict is unknown, with the reason, however the request for ${source} fails`, async () => {
      for (const kind of source === "proofs" ? WITH_PROOF : KINDS) {
        for (const [name, fault] of Object.entries(FAULTS)) {
          const verdict = await judge(kind, { [source]: fault });
          expect(verdict.outcome, `${kind}, ${name}`).to.equal("unknown");
          const reason = /got no answer|the index is incomplete|status 404|answer is malformed/;
          expect(JSON.stringify(verdict), `${kind}, ${name}`)
            .to.match(reason)
            .and.not.to.match(/no valid/);
        }
      }
    });
  }

  it("the explorer refuses a device that the ledger lists before any head does, also without a proof", async () => {
    for (const kind of [...WITH_PROOF, "presentation", "proof"] as const) {
      expect(result(await judge(kind, ledger({ isRefused: true }))), kind).to.equal("revoked");
      expect(result(await judge(kind, { ...ledger({ isRefused: true }), proofs: FAULTS.cut })), kind).to.equal(
        "revoked",
      );
      expect(open(await judge(kind, ledger({ isRefused: undefined }))), kind).to.include("Status");
    }
  });

  it("the explorer refuses a device that a valid head lists, and relies on no other head", async () => {
    const proofs = (encoded: Uint8Array): Partial<Answers> => ({ proofs: json({ proof: hex(encoded) }) });
    const listed = f.listProof({ listed: [DEVICE] });
    expect(result(await judge("certificate", proofs(listed)))).to.equal("revoked");
    expect(result(await judge("device", { ...proofs(listed), standing: FAULTS.cut }))).to.equal("revoked");
    for (const unfit of [
      f.listProof({ head: { expires: NOW - 1 } }),
      f.listProof({ index: 3 }),
      encodeDrlProof({ ...proof, head: { ...proof.head, number: 5 } }),
    ]) {
      const verdict = await judge("certificate", proofs(unfit));
      expect([verdict.outcome, ...open(verdict)]).to.deep.equal(["unknown", "Revocation proof"]);
    }
  });

  it("the explorer refuses everything of a dissolved mesh, and all but the root if the keys are stolen", async () => {
    for (const kind of KINDS) {
      expect(result(await judge(kind, ledger({ keys: "dissolved" }))), kind).to.equal("mesh-dissolved");
      const stolen = result(await judge(kind, ledger({ keys: "stolen" })));
      expect(stolen, kind).to.equal(kind === "root" ? "accepted" : "keys-disabled");
    }
  });

  it("the explorer refuses everything under replaced group keys", async () => {
    const later = {
      generation: 2,
      bls: hex(blstBls.publicKey(new Uint8Array(32).fill(1))),
      ed25519: hex(f.ed25519Holder().key.bytes),
    };
    const replaced = { trust: json({ ...trust, generations: [later, ...trust.generations] }) };
    for (const kind of KINDS.filter((one) => one !== "root"))
      expect((await judge(kind, replaced)).outcome, kind).to.equal("refused");
  });

  it("the explorer refuses a list, head or member's certificate that the ledger has overtaken", async () => {
    const { blockNumber } = proof.head;
    for (const [kind, change, expected] of [
      ["list", { epoch: 2 }, "outdated"],
      ["member", { committee: [] }, "outdated"],
      ["head", { change: { block: blockNumber, time: NOW - 400 } }, "accepted"],
      ["head", { change: { block: blockNumber + 1, time: NOW - 400 } }, "outdated"],
      ["crl", { change: { block: 1, time: NOW - 400, head: 7 } }, "accepted"],
      ["crl", { change: { block: 1, time: NOW - 400, head: 8 } }, "unknown"],
      ["crl", { change: { block: 1, time: NOW - 400 } }, "unknown"],
      ["crl", { change: { block: 1, time: NOW - 200 } }, "outdated"],
    ] as const)
      expect(result(await judge(kind, ledger(change))), JSON.stringify([kind, change])).to.equal(expected);
  });

  it("the explorer accepts nothing that has expired, and nothing without a time", async () => {
    for (const kind of KINDS.filter((one) => one !== "list"))
      for (const time of [NOW + 10_000_000, NaN])
        expect((await judge(kind, {}, time)).outcome, `${kind} at ${time}`).not.to.equal("accepted");
  });

  it("the explorer gives the reason for a refusal, unless its own keys may be outdated", async () => {
    const toSign = (generation = 1, by = authority): Uint8Array =>
      deviceCertificateToSign(f.certificateFields({ generation }), [], by);
    for (const [encoded, time, code, withoutLedger] of [
      [objects.device, NOW + 10_000_000, "expired", "refused"],
      [objects.device, NOW - 10_000_000, "not-yet-valid", "refused"],
      [objects.crl, NOW + 1_000, "head-stale", "refused"],
      [f.signX509(toSign(1, { ...authority, label: "00112233" })), NOW, "wrong-mesh", "unknown"],
      [f.signX509(toSign(2)), NOW, "generation-unknown", "unknown"],
      [signedBySwarm(toSign(), f.ed25519Holder().sign(toSign())), NOW, "bad-signature", "unknown"],
      [await f.makeRoot(f.p256Holder("another")), NOW, "wrong-mesh", "unknown"],
    ] as const) {
      const verdict = await judge(encoded, {}, time);
      expect(verdict.code).to.equal(code);
      expect(verdict.checks.at(-1), "after the failure").to.include({ state: "open", words: "not checked" });
      expect((await judge(encoded, { standing: FAULTS.cut }, time)).outcome, code).to.equal(withoutLedger);
    }
    const generations = trust.generations.map((one) => ({ ...one, crossCertificate: undefined }));
    expect(result(await judge("keys", { trust: json({ ...trust, generations }) }))).to.equal("generation-unknown");
    expect(result(await judge("keys", { trust: json({ ...trust, generations: [] }) }))).to.equal("unknown");
  });

  it("the explorer verifies device and server certificates with a P-384 key", async () => {
    const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-384" });
    const key = { type: "p384", bytes: publicKey.export({ format: "der", type: "spki" }) } as const;
    const fields = { ...f.certificateFields(), key, account: new Uint8Array(32) };
    expect(result(await judge(f.signX509(deviceCertificateToSign(fields, [], authority))))).to.equal("accepted");
    const server = f.signX509(serverCertificateToSign(fields, ["shop.example"], authority));
    expect(open(await judge(server))).to.deep.equal(["This serial"]);
    expect(result(await judge(server.with(server.length - 1, (server.at(-1) as number) ^ 1)))).to.equal(
      "bad-signature",
    );
  });
});
