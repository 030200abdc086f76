/** A machine discloses single measurements of its record, with the commands, from members over TLS on loopback. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { formatPolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { type ExpectedAttestation, verifyClaimDisclosure } from "../../../src/api/verify.js";
import { initDevice, openDevice } from "../../../src/device/open.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { claimRoute } from "../../../src/attestation/node/anonymous/claim-signing.js";
import { attestingOptions, letMembersAttest } from "../evidence/attesting-members.js";
import { hex, seed } from "../../ca/core/fixtures.js";
import { PASSPHRASE, swarmkeep } from "../../cli/command-line.js";
import { expectFailure, keySecret } from "../../device/device-fixture.js";
import { checks } from "../../device/mesh-fixture.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { codeOfCall } from "../../errors.js";
import { mutate, numbers } from "../../fuzz-inputs.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { answerBy } from "./members.js";
import { expectNoSecret } from "../../secrets.js";

describe("disclosure of single measurements", () => {
  let tls: TlsMesh;
  let folder: string;
  let opened: Awaited<ReturnType<typeof openDevice>>;
  let disclosure: Uint8Array;
  let expected: ExpectedAttestation;
  const file = (name: string): string => join(folder, name);
  const now = (): number => Math.floor(Date.now() / 1_000);
  const digestOf = (text: string): Uint8Array => sha256(Buffer.from(text));
  const verify = (encoded: Uint8Array, time = now(), trust = tls.mesh.trust) =>
    verifyClaimDisclosure(encoded, expected, trust, time, checks.bls);
  const attest = async () => opened.agent.attest((await opened.agent.evidence()).source);

  before(async () => {
    tls = await startTlsMesh(4);
    letMembersAttest(tls.mesh);
    for (const member of tls.mesh.validators) {
      const routes = [claimRoute(attestingOptions(tls.mesh, member))];
      member.credentials = (call) => answerBy(routes, call, { kind: "anyone" });
    }
    folder = await scratchFolder();
    for (const name of ["kernel", "secret"]) await writeFile(file(name), `${name} 1`);
    const secret = keySecret();
    const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] });
    await initDevice(file("device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
    const evidence = { kind: "software", files: [file("kernel"), file("secret")] } as const;
    opened = await openDevice(file("device"), PASSPHRASE, { evidence });
    await opened.agent.enrol();
    await expectFailure(opened.agent.disclose([file("kernel")]), "no-record");
    const { source } = await opened.agent.evidence();
    const policy = policyFor(SOFTWARE, SOFTWARE.verify((await source(seed("nonce"))).evidence, now()), 3_600);
    await writeFile(file("policy.json"), formatPolicyFile(policy));
    await writeFile(file("other.json"), formatPolicyFile({ ...policy, maximumAge: 7_200 }));
    const record = await opened.agent.attest(source, { policy: await readFile(file("policy.json")) });
    expected = { device: 257, policy: record.policy };
    disclosure = await opened.agent.disclose([file("kernel")]);
  });
  after(async () => {
    await opened?.agent.close();
    await tls?.close();
    await removeScratchFolders();
  });

  it("shows the chosen ones, and nothing with which the others could be guessed", async () => {
    const { index, key, measurements } = verify(disclosure);
    expect([index, key]).to.deep.equal([257, opened.keystore.identity.key]);
    expect([...measurements]).to.deep.equal([[file("kernel"), digestOf("kernel 1")]]);
    const record = decodeAttestationRecord(await readFile(file("device/attestation.cbor")));
    expectNoSecret(disclosure, [digestOf("secret 1"), file("secret"), record.measurements]);
    const commitmentsOf = (encoded: Uint8Array): string[] => {
      const [signed] = decodeCbor(encoded, "disclosure") as [Uint8Array];
      return [...hex(signed).matchAll(/825820(.{64})5820(.{64})/g)].flatMap((match) => match.slice(1));
    };
    const again = await opened.agent.disclose([file("kernel")]);
    expect(new Set([disclosure, again].flatMap(commitmentsOf)).size).to.equal(4);
  });

  it("a verifier accepts a disclosure only for the device and the policy that it names", () => {
    for (const [changes, code] of [
      [{}, "done"],
      [{ device: 258 }, "other-device"],
      [{ policy: seed("other") }, "other-policy"],
      [{ device: undefined }, "expectation-missing"],
      [{ policy: undefined }, "expectation-missing"],
    ] as const) {
      const named = { ...expected, ...changes } as ExpectedAttestation;
      expect(
        codeOfCall(() => verifyClaimDisclosure(disclosure, named, tls.mesh.trust, undefined, checks.bls)),
      ).to.equal(code);
    }
  });

  it("is refused with another value or name, in another mesh, after the record's end, and after any change", () => {
    const [signed, [[salt, name, value]]] = decodeCbor(disclosure, "disclosure") as [
      Uint8Array,
      [[Uint8Array, string, Uint8Array]],
    ];
    for (const row of [
      [salt, name, digestOf("kernel 2")],
      [salt, file("secret"), value],
    ]) {
      expect(codeOfCall(() => verify(encodeCbor([signed, [row]])))).to.equal("bad-signature");
    }
    const elsewhere = { ...tls.mesh.trust, externalAad: seed("other") };
    expect(codeOfCall(() => verify(disclosure, now(), elsewhere))).to.equal("bad-signature");
    const { issued, expires } = verify(disclosure);
    expect(codeOfCall(() => verify(disclosure, expires))).to.equal("expired");
    const outlived = { ...tls.mesh.trust, validity: { notBefore: 0, notAfter: issued - 1 } };
    expect(codeOfCall(() => verify(disclosure, issued, outlived))).to.equal("expired");
    expect(codeOfCall(() => verify(disclosure, issued - 61))).to.equal("not-yet-valid");
    const below = numbers(28);
    for (const changed of Array.from({ length: 500 }, () => mutate(disclosure, below))) {
      if (hex(changed) !== hex(disclosure)) expect(() => verify(changed), hex(changed)).to.throw(SwarmkeepError);
    }
  });

  it("is signed for the measurements of a positive record only, also with a dishonest member", async () => {
    for (const names of [[], ["pcr0"]]) await expectFailure(opened.agent.disclose(names), "unknown-claim");
    await writeFile(file("secret"), "secret 2");
    await expectFailure(opened.agent.disclose([file("kernel")]), "other-measurements");
    await attest();
    await expectFailure(opened.agent.disclose([file("kernel")]), "not-attested");
    await writeFile(file("secret"), "secret 1");
    await attest();
    tls.mesh.validator(2).misbehaviour = "wrong-partial";
    expect(verify(await opened.agent.disclose([file("secret"), file("kernel")])).measurements.size).to.equal(2);
  });

  it("has commands for the machine and the verifier", async () => {
    await opened.agent.close();
    const run = (...words: string[]) =>
      swarmkeep(["attest", ...words, "--data", file("device")], { SWARMKEEP_PASSPHRASE: PASSPHRASE, HOME: folder });
    const made = await run("disclose", "--claim", file("kernel"), "--out", file("shown"));
    expect(made.code, made.stderr).to.equal(0);
    const { stdout } = await run("verify-claims", file("shown"), "--device=257", "--policy", file("policy.json"));
    expect(stdout).to.contain(`${file("kernel")}  ${hex(digestOf("kernel 1"))}`);
    for (const [words, problem] of [
      [["--device=258", "--policy", file("policy.json")], "other-device"],
      [["--device=257", "--policy", file("other.json")], "other-policy"],
      [["--device=257"], "--policy"],
      [["--policy", file("policy.json")], "--device"],
    ] as const) {
      expect((await run("verify-claims", file("shown"), ...words)).stderr).to.contain(problem);
    }
    opened = await openDevice(file("device"), PASSPHRASE);
  });
});
