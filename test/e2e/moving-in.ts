/** Follows the guide to moving in, and has every device publish to the broker after each of its steps. */
import { X509Certificate } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { follow } from "../docs/guides/follow.js";
import { FROM_STEP_CA, MOVING_IN } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal } from "../docs/guides/terminal.js";
import { run } from "../tools.js";
import { SCOPE } from "./devices.js";
import { FormerVault } from "./former-vault.js";
import type { ScenarioMesh } from "./harness.js";
import type { Programs } from "./tls-programs.js";
import { PASSPHRASE } from "./waiting.js";

/** @param writeTlsFiles has an agent write its files to a folder, as the guide's running agent would */
export async function followMovingIn(
  mesh: ScenarioMesh,
  programs: Programs,
  registrar: string,
  work: string,
  writeTlsFiles: (out: string) => Promise<void>,
): Promise<void> {
  await writeTlsFiles(join(work, "mesh"));
  const vault = await FormerVault.start(work);
  const terminal = new Terminal(work, {
    HOME: work,
    PATH: await pathWithProgram(),
    SWARMKEEP_PASSPHRASE: PASSPHRASE,
    VAULT_ADDR: vault.server.address,
    VAULT_TOKEN: vault.server.token,
    CHECKPOINT_DISABLE: "1",
    EST: `127.0.0.1:${mesh.validator(2).place.estPort}`,
  });
  const readers = {
    own: terminal,
    replaced: {
      "swarmkeep fleet": `swarmkeep --data ${registrar} fleet`,
      "grp:plant/moved": SCOPE,
      "register moved": "register moved --allow-overlap --new-fleet",
    },
  };
  try {
    const devices = await vault.certifyFleet();
    const broker = await programs.mosquitto(join(work, "broker"), false);
    await terminal.type(`BROKER_PID=${broker.pid} DEVICES='${devices.join(" ")}'`);
    cpSync(join(work, "meter_rsa"), join(work, "former"), { recursive: true });
    let [messages, reloads] = [0, 0];
    const publish = (folder: string, topic = `devices/${folder}/${++messages}`) =>
      run("mosquitto_pub", [
        ...`-h 127.0.0.1 -p ${broker.port} -q 1 -m 1 -t ${topic}`.split(" "),
        ...Object.entries({ cafile: "trusted.crt", cert: `${folder}/tls.crt`, key: `${folder}/tls.key` }).flatMap(
          ([option, name]) => [`--${option}`, join(work, name)],
        ),
      ]);
    const expectAccepted = async (when: string): Promise<void> => {
      for (const name of devices) {
        const { code, stderr } = await publish(name);
        expect(code, `${name} ${when}: ${stderr}`).to.equal(0);
        // The broker logs this only if its access rules give the topic to the client's name.
        await broker.until(new RegExp(`Received PUBLISH from ${name} .*'devices/${name}/${messages}'`));
      }
      expect((await publish("meter_stolen")).code, `the revoked device ${when}`).not.to.equal(0);
    };

    await expectAccepted("at first");
    for (const step of stepsOf(MOVING_IN).filter(({ section }) => section !== FROM_STEP_CA)) {
      if (step.section === "Later batches" && !devices.includes("meter_late")) {
        await vault.issue("meter_late", "ed25519");
        devices.push("meter_late");
      }
      // The mesh's CRL lasts five minutes, and on busy cores the guide takes longer.
      if (step.text.includes("mesh/crl.pem")) await writeTlsFiles(join(work, "mesh"));
      const output = (await follow([step], readers))?.output() ?? "";
      if (step.text.includes("fleet register")) await terminal.type(`FLEET=${/^fleet +(\d+)/m.exec(output)?.[1]}`);
      if (step.text.startsWith("kill -HUP")) await broker.until(new RegExp(`(Reloading config[^]*){${++reloads}}`));
      await expectAccepted(`after ${step.place}`);
    }

    for (const name of devices)
      expect(new X509Certificate(readFileSync(join(work, name, "tls.crt"))).issuer).not.to.contain("Former CA");
    expect((await publish("former", "devices/meter_rsa/0")).code, "the former certificate").not.to.equal(0);
    for (const name of ["meter_stolen", "meter_retired", "former"])
      expect((await terminal.type(`bash enrol.sh ${name}`)).output(), name).to.contain("401");
    const renewal = await terminal.type("bash enrol.sh meter_rsa");
    expect(renewal.code, renewal.output()).to.equal(0);
    await expectAccepted("after a renewal");
    await expectRsaByCode(terminal, `swarmkeep --data ${registrar} fleet`);
  } finally {
    await terminal.close();
    await vault.server.stop();
  }
}

/** An RSA device has no delivery, and its code enrols its own key alone. */
async function expectRsaByCode(terminal: Terminal, fleet: string): Promise<void> {
  const output = async (line: string): Promise<string> => (await terminal.type(line)).output();
  expect(await output(`${fleet} export moved --device meter_p256`)).to.contain("provisioning.json");
  const refusal = await output(`${fleet} export moved --device meter_rsa`);
  const index = /device (\d+) has an RSA/.exec(refusal)?.[1] ?? expect.fail(refusal);
  const made = await terminal.type(`${fleet} code moved --device meter_rsa --out rsa.code`);
  expect(made.code, made.output()).to.equal(0);
  const enrol = (folder: string): Promise<string> =>
    output(
      `curl -sS --cacert mesh/ca.crt -u "${index}:$(cat rsa.code)" --data-binary @${folder}/request -w ' status %{http_code}\\n' ` +
        `-H 'content-type: application/pkcs10' "https://$EST/.well-known/est/simpleenroll"`,
    );
  expect(await enrol("meter_stolen")).to.contain("status 403");
  expect(await enrol("meter_rsa")).to.contain("status 200");
}
