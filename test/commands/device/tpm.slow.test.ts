/** `device` commands on a machine with a software TPM. */
import { X509Certificate } from "node:crypto";
import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { Tpm } from "../../../src/attestation/client/collectors/tpm.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { parsePublicArea } from "../../../src/attestation/evidence/tpm/structures.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { initDevice } from "../../../src/device/open.js";
import { TpmMachine } from "../../attestation/client/tpm-machine.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { keySecret } from "../../device/device-fixture.js";
import { Programs } from "../../e2e/tls-programs.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { run, withTool } from "../../tools.js";
import { JoiningMachine, succeeded } from "./joining-machine.js";

const IN_TPM = { place: "tpm", name: "handle:0x81010a7f" };
const MANAGED = "tabrmd:bus_type=session";
/** Runs the command $1 while a resource manager serves the TPM at $0, as the kernel's does for a real one. */
const WITH_MANAGER = `
  tpm2-abrmd --session --allow-root --tcti="$0" >&2 &
  until tpm2_getrandom -T ${MANAGED} 8 >/dev/null 2>&1; do kill -0 $! || exit; done
  sh -c "$1"
  kill $!; wait`;
const ofProject = (path: string): URL => new URL(`../../../${path}`, import.meta.url);

withTool("swtpm", "a device with a TPM", () =>
  describe("a device with a TPM", () => {
    withoutDiskSynchronisation();
    let chip: TpmMachine;
    let machine: JoiningMachine;
    let authority: readonly string[];

    before(async () => {
      chip = await TpmMachine.start();
      await writeFile(chip.path("manufacturer.pem"), pem("CERTIFICATE", chip.tpm.authority));
      authority = ["--endorsement-authority", chip.path("manufacturer.pem")];
    });
    beforeEach(async () => {
      machine = await JoiningMachine.start();
      machine.tcti = chip.tpm.tcti;
    });
    afterEach(() => machine.tls.close());
    after(async () => {
      await chip.tpm.off();
      await removeScratchFolders();
    });

    const trustManufacturer = (): void =>
      machine.setPolicy(TPM2.number, { endorsementAuthority: sha256(chip.tpm.authority) });

    async function listMachine(): Promise<void> {
      const { area } = await Tpm.at(chip.tpm.tcti).attestationKey();
      machine.setPolicy(TPM2.number, { attestationKey: parsePublicArea(area, "attestation key", "key").name });
    }

    /** Expects that the certificate is for the key that the TPM has now, and that the device says so. */
    async function expectKeyInTpm(): Promise<void> {
      await chip.tools("readpublic -c 0x81010a7f -f der -o @device.der");
      const { publicKey } = new X509Certificate(await readFile(machine.file("device/certificate.pem")));
      expect(publicKey.export({ format: "der", type: "spki" })).to.deep.equal(
        Buffer.from(await chip.read("device.der")),
      );
      expect((await machine.show()).key).to.deep.equal(IN_TPM);
    }

    it("joins without an option under a policy that lists its attestation key", async () => {
      await listMachine();
      await succeeded(machine.join());
      expect([machine.hasSentEvidence, (await machine.show()).key.place]).to.deep.equal([true, "file"]);
    });

    it("asks for the manufacturer's certificate before it sends evidence, and then joins with the same token", async () => {
      trustManufacturer();
      const failed = await machine.join();
      expectSentence(failed, "usage", "evidence-option-missing");
      expect(failed.stderr).to.contain("needs --endorsement-authority <file>");
      expect(machine.hasSentEvidence).to.equal(false);
      await succeeded(machine.join(...authority));
      await expectKeyInTpm();
    });

    it("moves a joined device to a manufacturer's policy at a renewal, and says that it removes tls.key", async () => {
      await succeeded(machine.join());
      await succeeded(machine.runOnce());
      trustManufacturer();
      expectSentence(await machine.swarmkeep("attest", ...authority), "usage", "key-not-in-tpm");
      expectSentence(await machine.renew(), "usage", "evidence-option-missing");
      await succeeded(machine.renew(...authority));
      expect((await succeeded(machine.runOnce())).stderr).to.match(/tls\.key was removed: .*handle:0x81010a7f/);
      expect(machine.has("tls/tls.key")).to.equal(false);

      await listMachine();
      await succeeded(machine.renew("--evidence", "tpm2"));
      await succeeded(machine.renew());
      await expectKeyInTpm();
    });

    it("still renews with the key in the TPM if a move to a file ends before its certificate is stored", async () => {
      trustManufacturer();
      await succeeded(machine.join(...authority));
      machine.tls.mesh.appraisal = undefined;
      const toFile = ["--new-key", "p256", "--evidence", "tpm2"];
      // A folder in place of this file stops the command after the members have signed.
      const blocked = machine.file("device/x509-postponed.json");
      let isBlocking = true;
      for (const member of machine.tls.mesh.validators) {
        const answer = member.answer.bind(member);
        member.answer = async (call) => {
          if (isBlocking && call.path.startsWith(CA_PATH.renew)) await mkdir(`${blocked}/full`, { recursive: true });
          return answer(call);
        };
      }
      expect((await machine.renew(...toFile, "--no-x509")).stderr).to.contain(blocked);
      isBlocking = false;
      await rm(blocked, { recursive: true });
      await succeeded(machine.renew());
      await expectKeyInTpm();

      await succeeded(machine.renew(...toFile));
      expect((await machine.show()).key.place).to.equal("file");
      expect(await readFile(machine.file("device/evidence.json"), "utf8")).not.to.contain("authorities");
    });

    it("keeps a good boot for its turn, and reports a changed register before it", async () => {
      const { mesh } = machine.tls;
      const secret = keySecret();
      // The turn of this index comes after exactly 70 minutes, so a failing boot need not wait.
      const provisioning = mesh.provision(secret, { validators: [mesh.validator(1).endpoint] }, 43_008);
      await initDevice(machine.file("device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
      await chip.tpm.boot({});
      machine.setPolicy(TPM2.number, { endorsementAuthority: sha256(chip.tpm.authority), pcr4: new Uint8Array(32) });
      await succeeded(machine.swarmkeep("device", "enroll", ...authority));
      const { policy } = JSON.parse(await readFile(machine.file("device/boot.json"), "utf8"));
      const runAfterBoot = async (): Promise<string> => {
        await writeFile(machine.file("device/boot.json"), JSON.stringify({ attested: "earlier", policy }));
        for (const { calls } of mesh.validators) calls.length = 0;
        return (await machine.runOnce()).stderr;
      };
      expect([await runAfterBoot(), machine.hasSentEvidence]).to.deep.equal(["", false]);
      await chip.tools(`pcrextend 4:sha256=${"01".repeat(32)}`);
      expect(await runAfterBoot()).to.match(/pcr4.*\(not-attested\)/);
    });

    it("keeps the key in the TPM without a policy, through a restart and a renewal, and refuses a new key", async () => {
      expect((await succeeded(machine.join("--tpm"))).stdout).to.contain("its key is in the TPM");
      await chip.tpm.boot({});
      await succeeded(machine.join("--tpm"));
      await succeeded(machine.renew());
      expectSentence(await machine.renew("--new-key", "p256"), "usage", "key-in-tpm");
      await succeeded(machine.runOnce());
      await expectKeyInTpm();
      expect([machine.has("tls/tls.key"), machine.hasSentEvidence]).to.deep.equal([false, false]);
    });

    it("moves the key of a joined device into the TPM at a renewal, but not at one that fails", async () => {
      await succeeded(machine.join());
      expectSentence(await machine.join("--tpm"), "usage", "key-not-in-tpm");
      expectSentence(await machine.runOnce("--form", "tss2"), "usage", "key-not-in-tpm");
      expectSentence(await machine.renew("--tpm", "--scope", "grp:other"), "refused", "scope-not-allowed");
      await succeeded(machine.renew("--new-key", "p256"));
      expect((await machine.show()).key.place).to.equal("file");
      await succeeded(machine.renew("--tpm"));
      await expectKeyInTpm();
    });

    it("finishes a join with --tpm that ended on hold with the key in the TPM", async () => {
      await listMachine();
      machine.tls.mesh.unattested = 0b10n;
      expectSentence(await machine.join("--tpm"), "refused", "on-hold");
      machine.tls.mesh.unattested = 0n;
      await succeeded(machine.runOnce());
      await expectKeyInTpm();
    });

    it("finishes a refused join with --tpm with the key in the TPM, unless the join is repeated without it", async () => {
      trustManufacturer();
      expectSentence(await machine.join("--tpm"), "usage", "evidence-option-missing");
      expect(machine.has("device/unfinished-key-in-tpm")).to.equal(true);
      expectSentence(await machine.join(), "usage", "evidence-option-missing");
      expect(machine.has("device/unfinished-key-in-tpm")).to.equal(false);
      expectSentence(await machine.join("--tpm"), "usage", "evidence-option-missing");
      machine.tls.mesh.appraisal = undefined;
      await succeeded(machine.runOnce());
      await expectKeyInTpm();
    });

    it("creates no device without a TPM, and still writes revocation lists if its TPM fails later", async () => {
      const none = `device:${machine.file("none")}`;
      machine.tcti = none;
      expect((await machine.join("--tpm")).stderr).to.contain("no TPM answers (tpm-failed)");
      expectSentence(await machine.runOnce(), "usage", "no-device");
      machine.tcti = chip.tpm.tcti;
      await succeeded(machine.join("--tpm"));
      machine.tcti = none;
      expect((await machine.renew()).stderr).to.contain("(tpm-failed)");
      await succeeded(machine.runOnce());
      expect(machine.has("tls/crl.pem")).to.equal(true);
    });

    it("reports a cleared TPM, and gets a new key in it with a new token, or one in a file on request", async () => {
      await succeeded(machine.join("--tpm"));
      await succeeded(machine.runOnce("--form", "tss2"));
      await chip.tools("evictcontrol -c 0x81010a7f");
      expectSentence(await machine.renew(), "environment", "key-missing");
      expect((await machine.swarmkeep("doctor")).stdout).to.match(/it was cleared or replaced[^]+fleet add --reissue/);
      await machine.reissueToken();
      await succeeded(machine.join());
      await expectKeyInTpm();
      expect((await succeeded(machine.runOnce("--form", "tss2"))).stdout).to.contain("tls.tss2");

      await rm(machine.file("device/key-in-tpm"));
      await machine.reissueToken();
      await succeeded(machine.join());
      expect((await machine.show()).key.place).to.equal("file");
    });

    withTool("tpm2-abrmd", "curl with a key in the TPM", () => {
      const programs = new Programs();
      after(() => programs.stop());

      it("reaches nginx with the manual's curl command and a key in the TPM, and not without the TPM", async () => {
        const { mesh } = machine.tls;
        const secret = keySecret();
        const provisioning = mesh.provision(secret, { validators: [mesh.validator(1).endpoint] }, 512);
        await initDevice(machine.file("server"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
        const files = machine.file("server-tls");
        const ofServer = ["--data", machine.file("server")];
        await succeeded(swarmkeepInProcess(["device", "enroll", "--new-key", "p256", ...ofServer]));
        await succeeded(swarmkeepInProcess(["device", "run", "--once", "--out", files, ...ofServer]));
        const example = await readFile(ofProject("examples/nginx.conf"), "utf8");
        const port = await programs.nginx(files, example.replace("grp:city/lamps", provisioning.scope));

        await machine.reissueToken();
        await succeeded(machine.join("--tpm"));
        await succeeded(machine.runOnce("--form", "tss2"));
        expect((await succeeded(machine.runOnce("--form", "tss2"))).stdout).to.contain("no changes");
        await copyFile(ofProject("examples/tpm-openssl.cnf"), machine.file("tpm-openssl.cnf"));
        await writeFile(machine.file(".curlrc"), `connect-to = "::127.0.0.1:${port}"\nnoproxy = "*"\n`);
        const [line = ""] = /^OPENSSL_CONF=.*/m.exec(await readFile(ofProject("docs/devices/agent.md"), "utf8")) ?? [];
        const { subject } = new X509Certificate(await readFile(`${files}/tls.crt`));
        const variables = [`SERVER=${/^CN=(.*)$/m.exec(subject)?.[1]}`, "CURL_HOME=.", `TPM2OPENSSL_TCTI=${MANAGED}`];
        const within = (...words: readonly string[]): ReturnType<typeof run> =>
          run("env", ["-C", machine.file(""), ...variables, "dbus-run-session", "--", "sh", "-c", ...words]);
        const { stdout, stderr } = await within(WITH_MANAGER, chip.tpm.tcti, line);
        expect(stdout, stderr).to.match(/^welcome, .*CN=257\./);
        expect((await within(line)).stderr).to.contain("curl: (");
      });
    });
  }),
);
