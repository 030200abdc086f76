/** The events, by the steps of the manual. Each checks that it has taken place. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { connect } from "node:tls";

import { expect } from "chai";
import { Wallet } from "ethers";

import { fundFromNode } from "../../src/committee/client/dev-account.js";
import type { DeviceReport } from "../../src/fleet/answers/answers.js";
import { weightedCandidates } from "../../src/operator/validators/seats.js";
import { endEpoch } from "../e2e/epochs.js";
import { CHOICES, type Case, hasAgent } from "./choices.js";
import { expectNoAuthority, expectUnderCompany, goUnderCompany } from "./company.js";
import { type Device, certificatesIn, networkOf } from "./device.js";
import { GRANT, type Mesh } from "./mesh.js";
import { PARTS, failureOf, setPolicy, verifyRecord } from "./parts.js";
import { type Verifier } from "./verifiers.js";

export interface Stage {
  readonly mesh: Mesh;
  readonly verifier: Verifier;
  /** The devices that are checked after this event. Events of the whole mesh reach the others too. */
  readonly devices: readonly Device[];
  /** Runs a step for each of them. A failure ends only that device's case. */
  each(step: (device: Device) => Promise<unknown>): Promise<void>;
}

interface MeshEvent {
  happen(stage: Stage): Promise<void>;
  /** Checks the first certificate after the event. */
  confirm?(device: Device, verifier: Verifier): Promise<void>;
}

/** Holds or releases the devices, and waits until the verifier's CRLs show that. */
async function changeHold({ mesh, verifier, devices }: Stage, change: "hold" | "release"): Promise<void> {
  for (const registrar of new Set(devices.map((one) => one.registrar))) {
    const own = devices.filter((one) => one.registrar === registrar).map(({ index }) => `index:${index}`);
    await mesh.as(registrar, `revoke --${change} --yes --device`, ...own);
  }
  await mesh.untilListed();
  await mesh.until(`the CRLs show the ${change}`, async () => {
    await verifier.look();
    return (await Promise.all(devices.map((one) => verifier.lists(one)))).every(
      (isListed) => isListed === (change === "hold"),
    );
  });
}

async function expectHeld(what: string, attempt: Promise<unknown>): Promise<void> {
  const outcome = await failureOf(attempt);
  if (!/revoked|\bheld|hold\b/i.test(outcome)) throw new Error(`${what} during a hold: ${outcome}`);
}

const domainOf = (registrar: string): string => `${registrar}.test`;
const spacesOf = (registrar: string): string[] => [domainOf(registrar), `${networkOf(registrar)}.0.0/16`];

async function grantDomains({ mesh, verifier }: Stage, devices: readonly Device[]): Promise<void> {
  const registrars = [...new Set(devices.map((one) => one.registrar))];
  if (registrars.length === 0) return;
  await mesh.as("founder", "mesh names permit", ...registrars.flatMap(spacesOf));
  await mesh.settle();
  for (const one of registrars)
    await mesh.decide(
      "mesh grant",
      `--registrar ${await mesh.accountOf(one)} --domain ${spacesOf(one).join(" ")} --lifetime 800d`,
    );
  await mesh.untilNextHead();
  await mesh.until("the verifier's ca.crt permits the names", async () => {
    await verifier.look();
    return verifier.permits(domainOf(registrars[0] as string));
  });
}

/** From here on, the check of each certificate includes the path to the company's root. */
async function joinCompany({ mesh, verifier }: Stage): Promise<void> {
  await goUnderCompany(mesh);
  // An agent needs no renewal.
  await verifier.look();
  for (const issuer of CHOICES.issuer)
    await expectUnderCompany(mesh, verifier.path(issuer, "tls.crt"), verifier.path(issuer, "crl.pem"));
  await expectNoAuthority(mesh, verifier);
  expect(await failureOf(mesh.as("founder", "mesh names permit plant.example"))).to.include("root-forbids-name");
}

function afterProbation(mesh: Mesh): Promise<void> {
  return mesh.onLedger(({ contracts }) =>
    mesh.until("the probation is over", async () => !(await contracts.groupKeys.inProbation())),
  );
}

/** Checks that the device has its certificate from the issuer that a new one would have. */
async function hasPresentIssuer(device: Device, verifier: Verifier): Promise<void> {
  const [, issuer] = await certificatesIn(verifier.path(device.setup.issuer, "tls.crt"));
  expect(issuer && (await device.certificate()).verify(issuer.publicKey), "signed by the new keys").to.equal(true);
}

async function hasNewRoot(device: Device): Promise<boolean> {
  const [made, kept] =
    device.setup.issuer === "p256" ? ["p256/root.pem", "tls/root.pem"] : ["root.pem", "agent/root.pem"];
  const [root] = await certificatesIn(device.mesh.path("founder", made));
  return (await certificatesIn(device.path(kept))).some(({ publicKey }) => publicKey.equals(root.publicKey));
}

/** Until a validator has its certificate, its port shows one without its address. */
async function isCertified(port: number): Promise<boolean> {
  const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
  try {
    await once(socket, "secureConnect");
    return socket.getPeerX509Certificate()?.checkIP("127.0.0.1") !== undefined;
  } finally {
    socket.destroy();
  }
}

export const EVENTS: Readonly<Record<Case["event"], MeshEvent>> = {
  hold: {
    async happen(stage) {
      await changeHold(stage, "hold");
      await stage.each(async (device) => {
        await expectHeld(device.setup.part, PARTS[device.setup.part].use(device, stage.verifier));
        await expectHeld("a renewal", device.renew());
      });
      await changeHold(stage, "release");
    },
  },

  "new policy": {
    async happen({ mesh, verifier, each }) {
      // Agents compare the times of certificate and policy.
      await mesh.untilNextSecond();
      await each((device) => setPolicy(device, verifier));
      await mesh.untilNextSecond();
      await mesh.settle();
      // The agent has to notice the policy, however long its certificate lasts.
      await each(async (device) => {
        await device.look();
        await verifyRecord(device, verifier);
      });
    },
  },

  transfer: {
    async happen(stage) {
      const { mesh, devices, each } = stage;
      await mesh.as("buyer", "fleet init --fast-keystore --mesh", mesh.file, "--copy-of", mesh.path("registrar"));
      await mesh.fund("buyer");
      const [buyer, fleets] = [await mesh.accountOf("buyer"), devices.map(({ fleet }) => String(fleet))];
      await mesh.decide("mesh grant", `--registrar ${buyer} ${GRANT}`);
      await mesh.as("registrar", `fleet hand-over --registrar ${buyer} --fleet`, ...fleets);
      await mesh.as("buyer", "fleet take --fleet", ...fleets);
      await mesh.settle();
      for (const device of devices) device.registrar = "buyer";
      await grantDomains(
        stage,
        devices.filter(({ ownName }) => ownName !== undefined),
      );
      await each(async (device) => {
        await device.configure();
        if (device.ownName !== undefined) await device.rename(domainOf("buyer"));
      });
    },
  },

  "re-key": {
    async happen(stage) {
      const { mesh, verifier, devices, each } = stage;
      await afterProbation(mesh);
      await mesh.decide("mesh rekey");
      await mesh.certify(2n);
      await mesh.as("founder", "mesh issuer renew");
      await mesh.untilServing();
      await verifier.renew();
      // Only the new keys can list a certificate of the previous ones.
      const isHeld = ({ setup }: Device): boolean => setup.part === "TLS" && setup.issuer === "ed25519";
      const held = { ...stage, devices: devices.filter(isHeld) };
      if (held.devices.length === 0) return;
      await each(async (device) => isHeld(device) && device.look());
      await changeHold(held, "hold");
      await each(async (device) => isHeld(device) && expectHeld("TLS", PARTS.TLS.use(device, verifier)));
      await changeHold(held, "release");
    },
    confirm: hasPresentIssuer,
  },

  move: {
    async happen({ mesh }) {
      await afterProbation(mesh);
      const anchor = (): Promise<string> => mesh.onLedger(async ({ addresses }) => addresses.anchor);
      const [before, statement] = [await anchor(), mesh.path("successor.json")];
      // A mesh of the present release moves only for other parameters.
      const parameters = await mesh.writeParameters("next-parameters.json", { slashBps: 1_000 });
      await Promise.all([
        mesh.as("founder", "mesh migrate --confirmations 1 --wait 10m --out", statement, "--parameters", parameters),
        mesh.until("the move is proposed", async () => existsSync(statement)).then(() => mesh.approve(statement)),
      ]);
      expect(await anchor()).not.to.equal(before);
      await mesh.untilServing();
    },
  },

  /** Replaces the keys of both roots. */
  "new root": {
    async happen({ mesh, verifier }) {
      const roots = () =>
        Promise.all(
          ["root.pem", "p256/root.pem"].map(
            async (name) => (await certificatesIn(mesh.path("founder", name)))[0].publicKey,
          ),
        );
      const before = await roots();
      await rename(mesh.path("founder", "p256"), mesh.path("founder", "p256-previous"));
      const replaced = mesh.withNewRoot(() => mesh.decide("mesh root replace", "", "--yes"));
      expect(await failureOf(replaced)).to.include("p256-root-differs");
      await mesh.untilServing();
      const replace = () => mesh.as("founder", "mesh issuer add --replace-root --yes");
      const request = await failureOf(replace());
      const approval = /validator approve-p256-root [^`]+/.exec(request)?.[0] ?? expect.fail(request);
      for (const { name } of mesh.validators) await mesh.as(name, approval);
      await replace();
      expect(
        (await roots()).filter((key) => before.some((old) => old.equals(key))),
        "former keys",
      ).to.deep.equal([]);
      // The committee signs the history of roots with a head.
      await mesh.until("the verifier has the new root", async () => {
        await mesh.untilNextHead();
        await verifier.look();
        return hasNewRoot(verifier);
      });
      if (mesh.company === undefined) return;
      // The previous key keeps all roots under the company's, until the company has certified the new one.
      for (const issuer of CHOICES.issuer) await expectUnderCompany(mesh, verifier.path(issuer, "tls.crt"));
      await goUnderCompany(mesh);
    },
    /** Stock clients keep the former root, which the overlap has to serve. */
    async confirm(device) {
      if (hasAgent(device.setup)) expect(await hasNewRoot(device), "has the new root").to.equal(true);
    },
  },

  /** The mesh goes under a company's root first, which would cost further cases as an event of its own. */
  "new name": {
    async happen(stage) {
      const { devices, each } = stage;
      await joinCompany(stage);
      await grantDomains(stage, devices);
      await each((device) => device.rename(domainOf(device.registrar)));
    },
  },

  replacement: {
    async happen({ mesh, verifier, each }) {
      const replaced: Device[] = [];
      await each((device) => device.replace().then(() => replaced.push(device)));
      await mesh.settle();
      await mesh.untilListed();
      await mesh.until("the CRLs list the predecessors", async () => {
        await verifier.look();
        return (await Promise.all(replaced.map((one) => verifier.lists(one)))).every(Boolean);
      });
      await each(async (device) => {
        const [part, { publicKey }] = [PARTS[device.setup.part], await device.certificate()];
        expect(await failureOf(part.use(device, verifier)), "the predecessor's use").to.match(/revoked/i);
        expect(await failureOf(device.renew()), "the predecessor's renewal").to.match(/revoked/i);
        await device.succeed();
        expect((await device.certificate()).publicKey.equals(publicKey), "has the former key").to.equal(false);
        await part.resume?.(device, verifier);
      });
    },
    async confirm(device) {
      const { predecessor } = await device.byRegistrar<DeviceReport>(`fleet show index:${device.index}`);
      expect(predecessor?.state).to.equal("revoked");
      expect(predecessor?.certificates.length, "the predecessor's certificates").to.be.above(0);
    },
  },

  /** The next committee has a further seat, so that a validator without any records joins it. */
  rotation: {
    async happen({ mesh }) {
      await afterProbation(mesh);
      await mesh.startValidator();
      const registrar = Wallet.createRandom();
      await fundFromNode(mesh.chain, [registrar.address], 10n ** 18n);
      await mesh.onLedger(async (ledger) => {
        const { groupKeys } = ledger.contracts;
        const [seats, epoch] = [mesh.validators.length, await groupKeys.epoch()];
        await mesh.until(
          "all are candidates",
          async () => (await weightedCandidates(ledger.contracts, seats)) === seats,
        );
        await mesh.decide("mesh resize", `--seats ${seats}`);
        await endEpoch({ ledger, registrar });
        await mesh.until("the next committee is in office", async () => (await groupKeys.epoch()) > epoch);
      });
      await mesh.untilServing();
      for (const issuer of CHOICES.issuer)
        await mesh.until(`the new member has a certificate by ${issuer}`, () =>
          isCertified(mesh.contact.ports[issuer]),
        );
    },
  },
};
