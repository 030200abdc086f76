/**
 * Peak resident memory of the real `fleet provision --inventory`, for a CSV of a million devices with serial number, MAC
 * address, name, site and compressed P-256 key. The registrar has the usual cost of its passphrase. Linux only.
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import { normalizeZ } from "@noble/curves/abstract/curve.js";
import { p256 } from "@noble/curves/nist.js";

import { openInventory } from "../../src/fleet/inventory/inventory.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import type { OffchainFigure } from "../figure.js";
import { withMesh } from "./local-mesh.js";

const DEVICES = 1_000_000;
const AT_ONCE = 1_000;
/** Prints the peak in KiB at the end. That of getrusage would include the parent's, from before exec. */
const REPORT = `import { readFileSync, writeSync } from "node:fs";
  process.on("exit", () => writeSync(2, /VmHWM.*/.exec(readFileSync("/proc/self/status", "utf8"))[0]));`;

const serialOf = (device: number): string => `SN-${String(device).padStart(7, "0")}`;

/** The keys are successive multiples of the generator, since a million random ones take minutes. */
function* list(): Generator<string> {
  yield "serial,mac,name,site,public_key\n";
  let point = p256.Point.BASE;
  for (let first = 0; first < DEVICES; first += AT_ONCE) {
    const points = Array.from({ length: AT_ONCE }, () => (point = point.add(p256.Point.BASE)));
    const rows = normalizeZ(p256.Point, points).map(({ X, Y }, i) => {
      const device = first + i;
      const mac = (0x0200_0000_0000 + device)
        .toString(16)
        .padStart(12, "0")
        .replace(/(..)(?!$)/g, "$1:");
      const key = `0${2n + (Y % 2n)}${X.toString(16).padStart(64, "0")}`;
      return `${serialOf(device)},${mac},Lamp ${device},Hall ${device % 97},${key}\n`;
    });
    yield rows.join("");
  }
}

export const inventoryMegabytes1M: OffchainFigure = {
  operation: "inventoryMegabytes1M",
  unit: "MB resident at most, `fleet provision --inventory` with a CSV of a million rows",
  goal: 500,
  best: undefined,
  source: undefined,
  async measure() {
    const scratch = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
    const [file, folder] = [join(scratch, "lamps.csv"), join(scratch, "registrar")];
    try {
      await writeFile(file, list());
      const { stderr } = await withMesh(
        {},
        async ({ mesh, workspace }) => {
          await (await createRegistrarFolder(folder, workspace.passphrase, mesh)).close();
          const node = ["--import", `data:text/javascript,${encodeURIComponent(REPORT)}`, "dist/src/cli/main.js"];
          const command = ["fleet", "provision", "lamps", "--inventory", file, "--scope", "geo:u33d"];
          const registrar = ["--data", folder, "--passphrase-file", workspace.passphraseFile];
          return promisify(execFile)(process.execPath, [...node, ...command, ...registrar]);
        },
        4,
      );
      const [last] = await (await openInventory(folder)).find(serialOf(DEVICES - 1));
      const peak = /VmHWM:\s*(\d+) kB/.exec(stderr)?.[1];
      if (last?.device.name !== `Lamp ${DEVICES - 1}` || peak === undefined) throw new Error(`no result: ${stderr}`);
      return (Number(peak) * 1_024) / 1e6;
    } finally {
      await rm(scratch, { recursive: true });
    }
  },
};
