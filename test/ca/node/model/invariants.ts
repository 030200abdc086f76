/** Compares the answers, lists, records and reports of the mesh with the state of a run. */
import { CLOCK_SKEW_SECONDS } from "../../../../src/base/statements/cose.js";
import { hashOfKey } from "../../../../src/ca/core/enrolment-codes.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../../../../src/ca/core/x509/x509-leaf.js";
import { hex } from "../../core/fixtures.js";
import type { ClientKey } from "./est-client.js";
import { type List, currentList } from "./lists.js";
import { RECORDS, RECORD_NAMES } from "./records.js";
import {
  type Cause,
  type Circumstance,
  type Code,
  type Device,
  type Evidence,
  HOSTILE_TENANT,
  type Run,
} from "./state.js";

const unexpired = (run: Run, { certificates }: Device) => certificates.filter(({ expires }) => expires > run.now);

function circumstanceOf(run: Run, device: Device, isFresh: boolean): Circumstance | undefined {
  const { index, contested, reposted, requests, fleet } = device;
  const now = run.mesh.ledger.periodOf(index);
  if (contested?.period === now && !isFresh) return "no fresh proof";
  if (contested?.period === now && contested.isServed) return "served before";
  // Promise 37b covers a device that needs at most half of its quota.
  const isOverHalf = requests.filter(({ period }) => period === now).length > fleet.quota / 2;
  return isOverHalf && reposted.filter((period) => period === now).length > 1 ? "over half of the quota" : undefined;
}

const RETURNED: Evidence = { cause: "returned fleet" };

/** Blames the fleet's return for a value that was in force when the fleet left its present tenant. */
function evidenceOfRecord({ leftBy, fleet }: Device, name: string, value: string): Evidence {
  return leftBy.get(fleet.tenant)?.get(name) === value ? RETURNED : {};
}

/** Blames the fleet's return for a code that was valid when the fleet left its present tenant. */
export function evidenceOfCode({ fleet }: Device, { leftBy }: Code): Evidence {
  return leftBy === fleet.tenant ? RETURNED : {};
}

/** Checks the answer to a device's own request. */
export function checkAnswer(
  run: Run,
  device: Device,
  { how, key: { key }, isFresh, cause }: { how: string; key: ClientKey; isFresh: boolean; cause: Cause | undefined },
  answer: Uint8Array | string,
): void {
  if (device.standing !== "good" || device.fleet.tenant === HOSTILE_TENANT) return;
  const gets = `device ${device.index} ${how}, and gets`;
  if (typeof answer === "string")
    return run.check("served", false, `${gets} ${answer}`, {
      circumstance: circumstanceOf(run, device, isFresh),
      cause,
    });
  const certificate = decodeDeviceCertificate(answer);
  const isOwn = certificate.index === device.index && hex(certificate.key.bytes) === hex(key.bytes);
  run.check("served", isOwn, `${gets} a certificate for another key or device`);
  const lasts = certificate.expires + CLOCK_SKEW_SECONDS >= run.now + device.fleet.lifetime / 2;
  run.check("served", lasts, `${gets} a certificate that is due for renewal`);
  const names = { "common name": certificate.commonName, "serial number": certificate.serialNumber };
  for (const [name, value = ""] of Object.entries(names)) {
    const isCurrent = value === (device.records.get(name) ?? "");
    run.check("truthful", isCurrent, `${gets} an outdated ${name}`, evidenceOfRecord(device, name, value));
  }
}

/** Checks and remembers a certificate that any party has received. @param code the proof in its request */
export function checkCertificate(run: Run, device: Device, encoded: Uint8Array, code?: Code): DeviceCertificate {
  const certificate = decodeDeviceCertificate(encoded);
  const [key, name] = [hex(certificate.key.bytes), `device ${device.index}`];
  run.check("oneKey", device.keys.has(key), `${name} has a certificate for a stranger's key`);
  if (code !== undefined) {
    run.check("oneKey", (code.key ??= key) === key, `${code.characters} has certified two keys`);
    run.check(
      "truthful",
      code.state !== "void",
      `the void ${code.characters} is accepted`,
      evidenceOfCode(device, code),
    );
    code.state = "used";
  }
  if (device.certificates.some(({ x509 }) => hex(x509.tbs) === hex(certificate.x509.tbs))) return certificate;
  run.check("listed", device.standing === "good", `${name} gets a certificate while it is ${device.standing}`);
  const isUnique = device.certificates.every(({ serial }) => hex(serial) !== hex(certificate.serial));
  run.check("truthful", isUnique, `${name} has two certificates with one serial`);
  device.certificates.push(certificate);
  return certificate;
}

/**
 * Checks that the CRL has exactly those unexpired certificates whose devices are revoked or held.
 * @param further revoked serials of devices that make no requests
 */
export async function checkLists(run: Run, further: readonly Uint8Array[] = []): Promise<List | string> {
  const list = await currentList(run);
  if (typeof list === "string") {
    run.check("listed", false, `there is no CRL: ${list}`);
    return list;
  }
  for (const device of run.devices) {
    const { index, standing } = device;
    const listed = unexpired(run, device).map(({ serial }) => list.has(serial));
    if (standing === "good") run.check("truthful", !listed.includes(true), `the CRL lists the good device ${index}`);
    else run.check("listed", !listed.includes(false), `the CRL lacks a certificate of the ${standing} device ${index}`);
  }
  const lacking = further.filter((serial) => !list.has(serial)).length;
  run.check("listed", lacking === 0, `the CRL lacks ${lacking} certificates of a revoked fleet`);
  return list;
}

/** Checks that every honest member applies the records that were acknowledged last, and no others. */
export function checkRecords(run: Run): void {
  for (const device of run.devices.filter(({ fleet }) => fleet.standing !== "dropped")) {
    for (const name of RECORD_NAMES) {
      const expected = device.records.get(name) ?? "";
      for (const member of run.honest) {
        const value = RECORDS[name].valueAt(run.mesh.at(member), device) ?? "";
        run.check(
          "truthful",
          value === expected,
          `the ${name} of device ${device.index} is "${value}", not "${expected}"`,
          evidenceOfRecord(device, name, value),
        );
      }
    }
  }
}

/** Checks that a registrar is shown every unexpired certificate, and none as confirmed that was not issued. */
export async function checkReport(run: Run, device: Device): Promise<void> {
  const { index, fleet } = device;
  const { items } = await run.mesh.recordOf(fleet.tenant.wallet, fleet.fleetId).certificatesOf(index);
  const textOf = ({ serial, key, expires }: DeviceCertificate) =>
    `${hex(serial).padStart(32, "0")} ${hex(hashOfKey(key))} ${expires}`;
  const reported = items.map(({ serial, key, expires }) => `${serial} ${key} ${expires}`);
  const issued = device.certificates.map(textOf);
  run.note(`${fleet.tenant.name} reads the ${items.length} certificates of device ${index}`);
  run.check(
    "truthful",
    reported.every((one, i) => items[i]?.isUnconfirmed || issued.includes(one)),
    `the report invents a certificate of device ${index}`,
  );
  const isComplete = unexpired(run, device).every((one) => reported.includes(textOf(one)));
  run.check("truthful", isComplete, `the report lacks a certificate of device ${index}`);
}
