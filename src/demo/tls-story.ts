/** Demonstrates the X.509 form: mutual TLS between devices, and a certificate for a third-party EST client. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type TLSSocket, createServer } from "node:tls";
import { promisify } from "node:util";

import { httpRequest } from "../base/net/http-request.js";
import { decodeCertsOnly } from "../ca/core/x509/cms.js";
import { enrolmentAttribute, makeCertificateRequest } from "../ca/core/x509/csr-proofs.js";
import { pem } from "../base/encoding/pem.js";
import { decodeDeviceCertificate } from "../ca/core/x509/x509-leaf.js";
import { peerDevice } from "../device/tls/tls-peers.js";
import { DeviceTls } from "../device/tls/tls.js";
import { EST_TYPE } from "../base/net/est-body.js";
import { writeAtomically } from "../base/runtime/atomic-file.js";
import { SwarmkeepError, systemCode } from "../base/runtime/errors.js";
import type { Progress } from "../terminal/progress.js";
import { type Certified, DEVICE_SCOPE, type Fleet } from "./fleet-story.js";
import { type LocalMesh, until } from "../local/local-mesh.js";

/** The lamp as a server that accepts devices of its scope. */
export interface LampServer {
  /**
   * Connects a device. @returns the protocol and the device's index as verified by the lamp; undefined if it is refused
   */
  greet(device: Certified): Promise<{ readonly protocol: string; readonly index: number } | undefined>;
  /** Reads the newest revocation list without a restart. */
  refresh(): Promise<void>;
}

async function lampServer({ running }: LocalMesh, { agent, keystore }: Certified): Promise<LampServer> {
  const tls = await DeviceTls.open({ agent, keystore });
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.end(String(peerDevice(socket).index));
  });
  tls.protect(server, DEVICE_SCOPE).on("tlsClientError", () => undefined);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  running.closers.push(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return {
    async greet(device) {
      const { agent: own, keystore: keys } = device;
      const client = await DeviceTls.open({ agent: own, keystore: keys });
      const socket = client.connect({ host: "127.0.0.1", port }, { device: agent.provisioning.index });
      // Read while the connection is open: a closed one has no protocol.
      let protocol = "";
      socket.once("secureConnect", () => (protocol = socket.getProtocol() ?? ""));
      const answer = await answerOf(socket);
      return answer === "" ? undefined : { protocol, index: Number(answer) };
    },
    async refresh() {
      await tls.refresh();
    },
  };
}

/** Returns the data until the connection closes; empty if it was refused. */
function answerOf(socket: TLSSocket): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    socket.setEncoding("utf8").on("data", (part: string) => (text += part));
    socket.on("error", () => resolve(""));
    socket.on("close", () => resolve(text));
  });
}

export async function authenticateInTls(
  local: LocalMesh,
  { lamp, meter, gate }: Fleet,
  progress: Progress,
): Promise<LampServer> {
  return progress.step("mutual TLS", async () => {
    const server = await lampServer(local, lamp);
    // If an earlier start has revoked the gate, another device is used.
    const device = (await local.ledger.contracts.revocations.isRevoked(gate.index)) ? meter : gate;
    const met = await server.greet(device);
    if (met === undefined) throw failed(`the lamp refused the ${device.name} in TLS`);
    const detail = `the ${device.name} connects to the lamp in ${met.protocol}, authenticated by their certificates, as device ${met.index}`;
    return { detail, value: server };
  });
}

/**
 * Shows that the revoked gate is refused. @param begun when the revocation was requested; undefined if before this
 * start
 */
export async function refuseInTls(
  { running }: LocalMesh,
  server: LampServer,
  { meter, gate }: Fleet,
  begun: number | undefined,
  progress: Progress,
): Promise<void> {
  await progress.step("mutual TLS", async () => {
    await until(running, "the lamp refuses the gate in TLS", 90, async () => {
      await server.refresh();
      return (await server.greet(gate)) === undefined;
    });
    const since = begun === undefined ? "" : `, ${((performance.now() - begun) / 1000).toFixed(1)} s after the request`;
    const other = await server.greet(meter);
    if (other === undefined) throw failed("the lamp refused the meter in TLS");
    return {
      detail: `the gate is refused with the next revocation list${since}; the meter is not`,
      value: undefined,
    };
  });
}

/** The lamp's manifest key requests a certificate by EST, like a device without Swarmkeep's software. */
export async function enrolByEst(local: LocalMesh, { lamp }: Fleet, progress: Progress): Promise<void> {
  const { running, operator } = local;
  await progress.step("EST", async () => {
    const root = pem("CERTIFICATE", operator.root.certificate);
    const csr = Buffer.from(await manifestRequest(lamp)).toString("base64");
    let answer: Answered | undefined;
    let last: unknown;
    let tries = 0;
    await until(
      running,
      "a validator has a certificate to serve EST with",
      60,
      async () => {
        // Seven of eight candidates are in office; one that is not cannot sign, and the next one is asked.
        const server = running.validators[tries++ % running.validators.length]?.ready["est"];
        const url = `https://${String(server)}/.well-known/est/simpleenroll`;
        answer = await byCurl(local, { url, csr, root }).catch((error: unknown) => void (last = error));
        return answer !== undefined;
      },
      async () => (last instanceof Error ? last.message : String(last)),
    );
    const { body, client } = answer as unknown as Answered;
    const [certificate] = decodeCertsOnly(new Uint8Array(Buffer.from(body, "base64")));
    const { index } = decodeDeviceCertificate(certificate as Uint8Array);
    const detail = `${client} sends one validator a PKCS#10 request and gets an X.509 certificate for device ${index}`;
    return { detail, value: undefined };
  });
}

async function manifestRequest({ agent, keystore }: Certified): Promise<Uint8Array> {
  const { index, enrolment, scope } = agent.provisioning;
  const { key } = keystore.identity;
  const attributes = [enrolmentAttribute({ index, enrolment, scope })];
  // Put the time into the name, so that each start sends a different request. Validators accept an identical one only
  // after half of a certificate's lifetime.
  const fields = { commonName: `lamp at ${new Date().toISOString()}`, key, attributes };
  return makeCertificateRequest(fields, (message) => keystore.identity.sign(message));
}

interface Ask {
  readonly url: string;
  /** The certificate request, in Base64. */
  readonly csr: string;
  /** The root certificate, in PEM. */
  readonly root: string;
}

interface Answered {
  readonly body: string;
  readonly client: string;
}

/** Sends the request with curl, or with Node if that is not installed. */
async function byCurl({ workspace }: LocalMesh, { url, csr, root }: Ask): Promise<Answered> {
  const rootFile = workspace.folder.file("root.pem");
  await writeAtomically(rootFile, root);
  const sent = ["-H", `content-type: ${EST_TYPE.request}`, "--data-binary", csr];
  try {
    const { stdout } = await promisify(execFile)("curl", ["-sSf", "--cacert", rootFile, ...sent, url]);
    return { body: stdout, client: "curl" };
  } catch (error) {
    if (systemCode(error) !== "ENOENT") throw error;
  }
  const headers = { "content-type": EST_TYPE.request };
  const limits = { maximumBytes: 32_768, milliseconds: 60_000 };
  const answer = await httpRequest(url, { method: "POST", headers, body: csr, ca: root, agent: false, ...limits });
  const body = answer.body.toString("latin1");
  if (answer.status !== 200) throw failed(`EST was answered with ${answer.status}: ${body}`);
  return { body, client: "Node (curl is not installed)" };
}

function failed(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "internal",
    code: "demonstration-failed",
    advice: "Report this with the logs in the data folder.",
  });
}
