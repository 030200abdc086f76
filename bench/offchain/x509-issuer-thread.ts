/** A worker thread that answers the requests of `cfssl serve` with certificates of the swarm. Its message is its port. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { parentPort } from "node:worker_threads";

import { parsePem, pem } from "../../src/base/encoding/pem.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { verifyCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { x509Issuer } from "./x509-issuer.js";
import { expectDeviceKey } from "../../src/base/encoding/certified-key.js";

const issue = x509Issuer();
const server = createServer(async (request, response) => {
  const { certificate_request: text } = (await json(request)) as { certificate_request: string };
  const { key } = verifyCertificateRequest(parsePem(text)[0]?.der as Uint8Array, nativeSignatures);
  response.end(
    JSON.stringify({ success: true, result: { certificate: pem("CERTIFICATE", await issue(expectDeviceKey(key))) } }),
  );
});
server.listen(0, "127.0.0.1", () => parentPort?.postMessage((server.address() as AddressInfo).port, []));
