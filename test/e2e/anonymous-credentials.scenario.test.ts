/** Scenario: an operator enables anonymous credentials in a running mesh, and a machine uses them under two committees. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Contract, ContractFactory, Wallet } from "ethers";
import { artifacts } from "hardhat";

import { withSender } from "../../src/committee/client/ledger.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { AnonymousCredentials__factory } from "../../typechain-types/factories/AnonymousCredentials__factory.js";
import { makeFleet, openFrom, untilRead } from "./devices.js";
import { ON_DEMAND, rotate } from "./epochs.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

const SESSION = [`--session-key=${"11".repeat(32)}`, `--challenge=${"22".repeat(16)}`, "--audience=gate 7"];

describe("anonymous credentials in a swarm of processes", () => {
  let mesh: ScenarioMesh;
  let device: string;
  let data: string;
  const file = (name: string): string => join(mesh.folder, name);
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 4, parameters: { ...ON_DEMAND, ...RARE_HEADS } });
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const { agent, path } = await openFrom(fleet, 0);
    await agent.enrol().finally(() => agent.close());
    [device, data] = [path, `--data=${path}`];
  });
  after(() => mesh?.close());

  /** Waits until the members have read of a key with a number above `after`, without a process for each look. */
  async function untilKey(contract: string, after: number): Promise<void> {
    const { provider } = mesh.ledger.endpoint;
    const keys = AnonymousCredentials__factory.connect(contract, provider);
    await eventually("the committee has a key", async () => (await keys.newest()).number > after || undefined, 240);
    await untilRead(mesh, await provider.getBlockNumber());
  }

  it("are off by default, and then prove attestation to a verifier and a contract under each committee", async () => {
    await writeFile(file("kernel"), "kernel 1");
    const measured = ["--evidence=software", `--file=${file("kernel")}`];
    const policy = `--policy=${file("policy.json")}`;
    await succeed(["attest", "evidence", ...measured, `--out=${file("good.evidence")}`]);
    await succeed([
      "attest",
      "policy",
      "init",
      `--from=${file("good.evidence")}`,
      "--lifetime=7d",
      `--out=${file("policy.json")}`,
    ]);
    await succeed(["attest", data, policy, ...measured]);
    expect((await command(["anonymous", "obtain", data]).ended).stderr).to.contain("(credentials-off)");
    // Disclosures need no option of the mesh.
    await succeed(["attest", "disclose", data, "--claim", file("kernel"), `--out=${file("claims")}`]);
    const { index } = JSON.parse(await succeed(["device", "show", data, "--json"])) as { index: number };
    expect(await succeed(["attest", "verify-claims", file("claims"), data, policy, `--device=${index}`])).to.contain(
      file("kernel"),
    );

    const enable = ["mesh", "anonymous-credentials", `--data=${file("operator")}`, "--json"];
    const enabled = await succeed([...enable, "--period=24h"]);
    expect(await succeed(enable)).to.equal(enabled);
    expect((await command([...enable, "--period=1h"]).ended).stderr).to.contain("period-fixed");
    await Promise.all(mesh.validators.map((validator) => validator.restart()));

    const obtain = async () =>
      JSON.parse(await succeed(["anonymous", "obtain", data, "--json"])) as { keyNumber: number; policy: string };
    const { anonymousCredentials } = JSON.parse(enabled) as { anonymousCredentials: string };
    await untilKey(anonymousCredentials, 0);
    const first = await eventually("the members issue a credential", obtain, 240);
    const { abi, bytecode } = await artifacts.readArtifact("AttestedSessions");
    const deployment = await new ContractFactory(abi, bytecode).getDeployTransaction(
      anonymousCredentials,
      `0x${first.policy}`,
    );
    const relay = (call: { readonly to?: string; readonly data: string }) =>
      withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
        sender.send({ ...call, action: "relay" }),
      );
    const to = (await relay({ data: deployment.data })).created as string;
    const sessions = new Contract(to, abi, mesh.ledger.endpoint.provider);

    const root = `--root=${Buffer.from(mesh.mesh.rootFingerprint).toString("hex")}`;
    const verify = ["anonymous", "verify", file("shown"), policy, root, `--bundle=${join(device, "bundle.cbor")}`];
    const verifier = [...verify, `--data=${file("verifier")}`, ...SESSION];
    /** Returns the number of the key, which has to be above `after`. */
    async function presented(after: number): Promise<number | undefined> {
      const { keyNumber } = await obtain();
      if (keyNumber <= after) return undefined;
      await succeed(["anonymous", "present", data, ...SESSION, `--out=${file("shown")}`]);
      expect(await succeed(verifier)).to.match(new RegExp(`^accepted[^]+keyNumber +${keyNumber}\\n`));
      const { address } = Wallet.createRandom();
      const shown = await succeed(["anonymous", "present", data, `--contract=${to}`, `--session-key=${address}`]);
      const { gasUsed } = await relay({ to, data: sessions.interface.encodeFunctionData("admit", [address, shown]) });
      expect(gasUsed).to.be.at.most(350_000n);
      expect(await sessions.getFunction("admittedUntil")(address)).to.be.above(0n);
      return keyNumber;
    }
    // Repeated, since the period may end.
    const earlier = await eventually("a credential is presented", () => presented(0), 240);
    expect((await command([...verifier, "--audience=gate 8"]).ended).code).to.equal(4);

    await rotate(mesh);
    await untilKey(anonymousCredentials, earlier);
    await eventually("a credential of the next committee is presented", () => presented(earlier), 240);

    await rm(join(device, "credentials.sealed"));
    const watching = command(["anonymous", "obtain", data, "--watch"]);
    let printed = "";
    watching.child.stdout?.on("data", (text: string) => (printed += text));
    const hasPrinted = async () => (printed.startsWith("credential for policy") ? true : undefined);
    await eventually("--watch obtains a credential", hasPrinted, 240).finally(() => watching.child.kill("SIGTERM"));
    expect((await watching.ended).code).to.equal(0);
  });
});
