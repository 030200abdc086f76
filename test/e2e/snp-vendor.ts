/** A vendor of SEV-SNP machines for scenarios, whose root only changed programs trust. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { pem } from "../../src/base/encoding/pem.js";
import { issue, rootsOf } from "../attestation/evidence/test-vendor.js";
import { SCRYPT_CACHE_OPTION } from "../program-caches.js";
import { BUILT_SOURCES } from "../tools.js";

export interface SnpVendor {
  /** Makes a process trust the root. */
  readonly environment: Record<string, string>;
  /** Returns the command for `--collect` on a machine with this version of the firmware. */
  collect(firmware: number): string;
}

export async function snpVendor(folder: string): Promise<SnpVendor> {
  const root = issue("ARK", "P-384", undefined, { isAuthority: true });
  const file = join(folder, "test-root.pem");
  await writeFile(
    file,
    pem("CERTIFICATE", root.certificate) + root.privateKey.export({ format: "pem", type: "pkcs8" }).toString(),
  );
  const guest = [process.execPath, ...BUILT_SOURCES, fileURLToPath(new URL("snp-guest.ts", import.meta.url)), file];
  return {
    environment: {
      NODE_OPTIONS: `${SCRYPT_CACHE_OPTION} --import ${new URL("test-root.mjs", import.meta.url).href}`,
      TEST_ROOT: [...rootsOf(root, "Milan").keys()].join(),
      // The compiled code of the changed program would replace that of the other scenarios.
      NODE_DISABLE_COMPILE_CACHE: "1",
    },
    collect: (firmware) => `${guest.map((word) => `'${word}'`).join(" ")} ${firmware}`,
  };
}
