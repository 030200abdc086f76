/**
 * What a waiting validator exchanges with three providers of Ethereum over TLS (ledger-reader.ts), once with WebSockets
 * and once without. Each row has the greater value.
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import type { OffchainFigure } from "../figure.js";

const READER = fileURLToPath(new URL("ledger-reader.js", import.meta.url));
const CERTIFICATE = "req -x509 -newkey rsa:2048 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1";
const run = promisify(execFile);

async function measure(epochs = 5): Promise<Record<string, number>> {
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  try {
    const [key, certificate] = [join(folder, "key.pem"), join(folder, "certificate.pem")];
    await run("openssl", [...CERTIFICATE.split(" "), "-keyout", key, "-out", certificate]);
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: certificate };
    const days: { readonly megabytes: number; readonly requests: number }[] = [];
    for (const mode of ["polled", "subscribed"]) {
      const { stdout } = await run(process.execPath, [READER, key, certificate, mode, String(epochs)], { env });
      console.error(`${mode}: ${stdout}`);
      days.push(JSON.parse(stdout) as (typeof days)[number]);
    }
    return {
      ledgerMegabytesPerDay: Math.max(...days.map(({ megabytes }) => megabytes)),
      ledgerRequestsPerDay: Math.max(...days.map(({ requests }) => requests)),
    };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

const COMMON = { measure, requires: "openssl", best: undefined, source: undefined } as const;

export const ledgerTraffic: readonly OffchainFigure[] = [
  {
    ...COMMON,
    operation: "ledgerMegabytesPerDay",
    unit: "MB a day, with TLS, between a waiting validator and three endpoints of a made-up Ethereum with blocks of real size",
    goal: 1_000,
  },
  {
    ...COMMON,
    operation: "ledgerRequestsPerDay",
    unit: "JSON-RPC calls a day in that traffic, to all three together",
    goal: undefined,
  },
];
