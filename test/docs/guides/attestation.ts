/** Follows the guide to attestation, on a machine with an emulated TPM that is also its own verifier. */
import { follow } from "./follow.js";
import { ATTESTATION } from "./pages.js";
import { type Participants, deliverToken, printedBy, rootOf } from "./participants.js";
import { stepsOf } from "./steps.js";
import { addTpmDevice } from "./tpm-device.js";

const NEEDS_BATCH = "On the ledger";

/** Returns the function that follows the last section, which has to wait for a batch of the attestation log. */
export async function followAttestation(participants: Participants): Promise<() => Promise<unknown>> {
  const { registrar } = participants;
  const machine = await addTpmDevice(participants);
  const readers = { ...participants.readers, own: machine.terminal };
  const { first = [], last = [] } = Object.groupBy(stepsOf(ATTESTATION), ({ section }) =>
    section === NEEDS_BATCH ? "last" : "first",
  );
  await follow(first, readers, {
    "policy init": () => registrar.receive(machine.workFile("good.evidence")),
    "device join": () => deliverToken(registrar.workFile("camera-tokens.csv"), "C-001", machine.workFile("token")),
    async "policy diff"() {
      await machine.boot("next");
      await printedBy(machine, "swarmkeep attest evidence --out next.evidence");
      await registrar.receive(machine.workFile("next.evidence"));
    },
    "attest --policy": () => machine.receive(registrar.workFile("policy.json")),
    async "attest verify"() {
      for (const name of ["attestation.cbor", "bundle.cbor"]) await machine.receive(machine.file("device", name));
      const { index } = JSON.parse(await printedBy(machine, "swarmkeep device show --json")) as { index: number };
      await machine.set("INDEX", String(index));
      await machine.set("ROOT", await rootOf(registrar));
    },
  }).finally(machine.off);
  return () => follow(last, readers, { "attest log": () => machine.receive(registrar.file("registrar", "mesh.json")) });
}
