/** Follows the guide's export from the real step-ca. Four validators in this process then serve EST. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { parseSinglePem } from "../../../src/base/encoding/pem.js";
import { CERTIFIES } from "../../../src/ca/core/names/factory-keys.js";
import { planBatch } from "../../../src/registrar/batch-plan.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { p256Holder } from "../../ca/core/fixtures.js";
import { follow } from "../../docs/guides/follow.js";
import { FROM_STEP_CA, MOVING_IN } from "../../docs/guides/pages.js";
import { pathWithProgram } from "../../docs/guides/participants.js";
import { stepsOf } from "../../docs/guides/steps.js";
import { Terminal } from "../../docs/guides/terminal.js";
import { DAY, EstCommittee } from "../../est/node/est-committee.js";
import { SCOPE, factoryMessage } from "../../est/node/est-world.js";
import { withTool } from "../../tools.js";
import { StepCa, type StepDevice } from "./step-ca.js";

async function followExport(ca: StepCa, folder: string): Promise<void> {
  await ca.stop();
  await ca.start(JSON.parse(`{${/^"crl": .*/m.exec(readFileSync(MOVING_IN, "utf8"))?.[0]}}`) as object);
  cpSync("examples/step-ca-certificates.mjs", join(folder, "step-ca-certificates.mjs"));
  const own = new Terminal(folder, { HOME: folder, PATH: await pathWithProgram(), STEPPATH: folder, CA_URL: ca.url });
  try {
    for (const step of stepsOf(MOVING_IN).filter(({ section }) => section === FROM_STEP_CA)) {
      if (step.text.startsWith("node ")) await ca.stop();
      await follow([step], { own, replaced: {} });
    }
  } finally {
    await own.close();
  }
}

describe("a fleet of step-ca", () => {
  withTool("step-ca", "moving in from step-ca", () => {
    let ca: StepCa | undefined;
    let mesh: EstCommittee | undefined;
    after(async () => {
      await ca?.stop();
      await mesh?.close();
      await removeScratchFolders();
    });

    it("enrols renewed devices with their certificates from step-ca, and refuses the stolen one", async () => {
      const folder = await scratchFolder();
      ca = new StepCa(folder);
      await ca.initialise();
      await ca.start();
      const [givenUp, earlier] = [await ca.issue("meter_rekeyed"), await ca.issue("meter_stolen")];
      const good = [await ca.renew(await ca.issue("meter_renewed")), await ca.rekey(givenUp)];
      const stolen = await ca.renew(earlier);
      const serial = `0x${new X509Certificate(stolen.cert).serialNumber}`;
      await ca.post("revoke", { serial, reasonCode: 1, passive: true }, stolen);
      await followExport(ca, folder);

      const fileOf = (path: string) => ({ path, content: readFileSync(join(folder, path)) });
      const formerCa = ["certs/intermediate_ca.crt", "step.crl"].map(fileOf);
      const { list = expect.fail() } = await planBatch({
        batch: "moved",
        scope: SCOPE,
        inventory: fileOf("issued.pem"),
        formerCa,
      });
      expect(list.movingIn).to.deep.include({ rows: 6, unlistedSerials: [] });
      const keys = Array.from({ length: list.keys.length }, (_, i) => list.keys.at(i));
      const committee = (mesh = await EstCommittee.found(
        keys.map((key) => ({ ...p256Holder(), key })),
        DAY,
      ));
      for (const { est } of mesh.seats)
        await est.factory.pages.take(factoryMessage(keys, { certifies: CERTIFIES.sameKey }));
      const enrol = ({ csr, cert, key }: StepDevice): Promise<Uint8Array> =>
        committee.post(parseSinglePem(csr, "CERTIFICATE REQUEST"), {
          shown: [parseSinglePem(cert, "CERTIFICATE"), createPrivateKey(key)],
        });
      for (const device of good)
        expect(new X509Certificate(await enrol(device)).checkPrivateKey(createPrivateKey(device.key))).to.equal(true);
      for (const device of [stolen, earlier, givenUp]) expect(await enrol(device).catch(String)).to.match(/\b401\b/);
    });
  });
});
