/**
 * Scenario: hosts with 150 ms round-trip time and 2 % packet loss, partitions, and members without access to the
 * ledger.
 */
import { expect } from "chai";

import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { blockTime } from "../../src/committee/client/ledger.js";
import { type Fleet, makeFleet, openFrom } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { describeInNamespace } from "./network/own-namespace.js";
import { SlowNetwork, noSlowNetwork } from "./network/slow-network.js";
import { type Ended, command } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";

const [VALIDATORS, QUORUM] = [7, 5];
const FAULTY = VALIDATORS - QUORUM;
const DEVICES = 5;
/** In this order: this process with the ledger, the validators, the devices. */
const HOSTS = 1 + VALIDATORS + 1;
const TIMES = { tickSeconds: 4, headSeconds: 12, headLifetimeSeconds: 60 };
const LINKS = { roundTripMilliseconds: 150, lossPercent: 2 };

let network: SlowNetwork;
let mesh: ScenarioMesh;
let fleet: Fleet;
/** Position of the next new device in the fleet. */
let position = 0;

const hostsOf = (validators: readonly ValidatorProcess[]) =>
  validators.map(({ place }) => network.host(place.number + 1));
const ledger = () => network.host(1);
const devices = () => network.host(HOSTS);

/** Creates a device without a certificate. @returns its folder */
async function newDevice(): Promise<string> {
  const { path, agent } = await openFrom(fleet, position++);
  await agent.close();
  return path;
}

/** Runs `swarmkeep device enroll` on the devices' host. */
const enrol = (device: string, attempts = 5): Promise<Ended> =>
  command(["device", "enroll", "--data", device, `--attempts=${attempts}`], {}, devices()).ended;

async function expectCertificate(device: string): Promise<void> {
  const { code, stderr } = await enrol(device);
  expect(code, stderr).to.equal(0);
}

const inOffice = (validators: readonly ValidatorProcess[]) =>
  Promise.all(validators.map((validator) => validator.inOffice()));

describeInNamespace({
  title: "a mesh on a slow and lossy network",
  file: import.meta.url,
  obstacle: noSlowNetwork,
  hooks() {
    tellLogsOnFailure(() => mesh);
    before(async () => {
      network = await SlowNetwork.open(HOSTS, LINKS);
      mesh = await ScenarioMesh.found({
        validators: VALIDATORS,
        parameters: TIMES,
        pace: { blockSeconds: 2 },
        network,
        skipsWaits: true,
      });
      fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: DEVICES }]);
    });
    after(async () => {
      await mesh?.close();
      await network?.close();
    });
  },
  tests: {
    "generates its keys without slashing a member, and certifies a device": async () => {
      await expectCertificate(await newDevice());
      const { registry } = mesh.ledger.contracts;
      expect(await registry.queryFilter(registry.filters.Slashed())).to.deep.equal([]);
      const isReached = async (validator: ValidatorProcess): Promise<true | undefined> =>
        ((await validator.health()).reachable ?? undefined) ? true : undefined;
      for (const one of mesh.validators) await eventually("other validators reach each one", () => isReached(one));
    },

    "continues without f members in a partition, which return to office afterwards": async () => {
      const [faulty, others] = [mesh.validators.slice(QUORUM), mesh.validators.slice(0, QUORUM)];
      await network.partition(hostsOf(faulty), [...hostsOf(others), devices()]);
      await expectCertificate(await newDevice());
      await mesh.untilNewHead(mesh.validator(1));
      await network.heal();
      await inOffice(faulty);
      await mesh.untilNewHead(mesh.validator(VALIDATORS));
    },

    "signs nothing in partitions without a quorum, and continues when they heal": async () => {
      const [cutOff, others] = [mesh.validators.slice(QUORUM - 1), mesh.validators.slice(0, QUORUM - 1)];
      await network.partition(hostsOf(cutOff), [...hostsOf(others), devices()]);
      const device = await newDevice();
      const { code, stderr } = await enrol(device, 1);
      expect(code, stderr).to.be.greaterThan(0);
      // On a busy machine, the reachable members may also be too slow for a trust bundle.
      expect(stderr, stderr).to.match(/too-few-validators|no-bundle-found/);
      await network.heal();
      await inOffice(mesh.validators);
      await expectCertificate(device);
      await mesh.untilNewHead(mesh.validator(1));
    },

    "continues while f members cannot reach the ledger, which return to office afterwards": async () => {
      const faulty = mesh.validators.slice(0, FAULTY);
      await network.partition(hostsOf(faulty), [ledger()]);
      const isSilent = async (validator: ValidatorProcess): Promise<true | undefined> => {
        const { ok, silence } = await validator.health();
        return ok || silence === null ? undefined : true;
      };
      // It takes as long as a revocation head is valid. The skipped part alone silences no member.
      await mesh.skipPast((await blockTime(mesh.ledger.endpoint)) + 0.6 * TIMES.headLifetimeSeconds);
      await Promise.all(faulty.map((one) => eventually("its health reports silence", () => isSilent(one), 180)));
      await expectCertificate(await newDevice());
      await network.heal();
      await inOffice(faulty);
    },

    "certifies a device that reaches only a quorum": async () => {
      await network.partition([devices()], hostsOf(mesh.validators.slice(QUORUM)));
      await expectCertificate(await newDevice());
      await network.heal();
    },
  },
});
