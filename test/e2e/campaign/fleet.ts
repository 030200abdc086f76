/** A registered fleet, whose devices are put into service one after the other. */
import { join } from "node:path";

import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { readDelivery } from "../../../src/ca/client/provisioning/keystore.js";
import { readProvisioning } from "../../../src/device/store.js";
import { initDevice, openDevice } from "../../../src/device/open.js";
import { type Device, SCOPE } from "../devices.js";
import { succeed } from "../processes.js";
import { PASSPHRASE } from "../waiting.js";
import type { Consortium } from "./consortium.js";

export interface Fleet {
  readonly quota: number;
  next(): Promise<Device>;
}

export async function createFleet(
  { registrar }: Consortium,
  name: string,
  size: number,
  quota: number,
): Promise<Fleet> {
  const data = `--data=${registrar.folder.path}`;
  await succeed(["fleet", "provision", name, data, `--identity-keys=${size}`, `--scope=${SCOPE}`]);
  await succeed(["fleet", "register", name, data, `--quota=${quota}`, "--allow-overlap"]);
  let used = 0;
  return {
    quota,
    async next() {
      if (used === size) throw new Error(`all ${size} devices of the fleet "${name}" are used`);
      const delivery = registrar.folder.file("batches", name, "devices", String(used++));
      const provisioning = await readProvisioning(join(delivery, "provisioning.json"));
      const secret = await readDelivery((file) => join(delivery, file), PASSPHRASE);
      const path = join(registrar.folder.path, "..", `device-${provisioning.index}`);
      await initDevice(path, PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
      return { path, ...(await openDevice(path, PASSPHRASE)) };
    },
  };
}
