/** Demonstrates the P-256 issuer: a client with mbed TLS, which cannot read Ed25519, verifies a device. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { deviceName, meshLabel } from "../base/encoding/x509/x509-names.js";
import { PUBLIC_FILE, writeAtomically } from "../base/runtime/atomic-file.js";
import { PACKAGE_FOLDER } from "../base/runtime/package-folder.js";
import type { Progress } from "../terminal/progress.js";
import { type TlsMaterial, tlsMaterial } from "../device/tls/tls.js";
import { publicFolder } from "../local/local-issuer.js";
import { type LocalMesh, together, until } from "../local/local-mesh.js";
import type { Certified, Fleet } from "./fleet-story.js";

const SOURCES = ["greet.c", "tls.c"].map((name) => fileURLToPath(new URL(`examples/mbedtls/${name}`, PACKAGE_FOLDER)));
/** C23, by the name that the compilers of Debian 12 and Ubuntu 22.04 also know. */
const STANDARD = "-std=gnu2x";
const LIBRARIES = ["-lmbedtls", "-lmbedx509", "-lmbedcrypto"];
const run = (program: string, words: readonly string[]) => promisify(execFile)(program, words, { timeout: 60_000 });

/** Returns the path of the client; undefined without a compiler or mbed TLS. */
async function buildClient({ workspace }: LocalMesh): Promise<string | undefined> {
  const path = workspace.folder.file("mbedtls-greet");
  return run("cc", [STANDARD, ...SOURCES, "-o", path, ...LIBRARIES]).then(
    () => path,
    () => undefined,
  );
}

async function twinOf({ running }: LocalMesh, { name, agent, keystore }: Certified): Promise<TlsMaterial> {
  let material: TlsMaterial | undefined;
  let problem = "";
  const fetchTwin = async (): Promise<boolean> => {
    material = await tlsMaterial(agent, keystore, running.stop.signal, { issuer: "p256" }).catch((error: unknown) => {
      problem = error instanceof Error ? error.message : String(error);
      return undefined;
    });
    return material !== undefined;
  };
  await until(running, `the ${name} has a certificate of the P-256 issuer`, 90, fetchTwin, async () => problem);
  return material as TlsMaterial;
}

/** The gate is the server: mbed TLS needs a P-256 key in the leaf too, and the other devices have Ed25519 keys. */
export async function verifyByMbedTls(local: LocalMesh, { gate }: Fleet, progress: Progress): Promise<void> {
  // Skip this step if an earlier run revoked the gate.
  if (await local.ledger.contracts.revocations.isRevoked(gate.index)) return;
  await progress.step("mbed TLS", async () => {
    const [client, { key, chain, crl }] = await together(buildClient(local), twinOf(local, gate));
    if (client === undefined) {
      const detail = "the gate has its P-256 twin; with cc and libmbedtls-dev installed, a client verifies it here";
      return { detail, value: undefined };
    }
    const server = createServer({ key: key.export({ format: "pem", type: "pkcs8" }), cert: chain }, (socket) => {
      socket.on("error", () => undefined).resume();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    try {
      const { port } = server.address() as AddressInfo;
      const root = join(publicFolder(local.workspace), "p256-root.pem");
      const name = deviceName(meshLabel(local.mesh.meshId), gate.index);
      const lists = local.workspace.folder.file("mbedtls-crl.pem");
      await writeAtomically(lists, crl, PUBLIC_FILE);
      const { stdout } = await run(client, [root, "127.0.0.1", String(port), name, lists]);
      const [version, protocol] = stdout.trim().split(" ");
      const detail = `version ${version} accepts the gate's P-256 twin as ${name} in ${protocol}`;
      return { detail, value: undefined };
    } finally {
      server.close();
    }
  });
}
