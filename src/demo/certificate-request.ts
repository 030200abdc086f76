/** Creates a key and a PKCS#10 request with OpenSSL, or without it if that is not installed. */
import { execFile } from "node:child_process";
import { createPrivateKey, type KeyObject } from "node:crypto";
import { promisify } from "node:util";

import { makeCertificateRequest } from "../ca/core/x509/csr-proofs.js";
import { generateDeviceKey, softwareIdentity } from "../ca/client/provisioning/identity.js";
import { readLimited } from "../base/runtime/atomic-file.js";
import { KEY_TYPE } from "../base/statements/cose.js";

const run = promisify(execFile);
const SUBJECT = "sensor-3";

export interface CertificateRequest {
  readonly privateKey: KeyObject;
  /** PKCS#10, DER. */
  readonly request: Uint8Array;
  readonly madeBy: "openssl req" | "Node (openssl is not installed)";
}

/** `openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256`, in `folder`. */
export async function makeKeyAndRequest(folder: string): Promise<CertificateRequest> {
  const [keyPath, requestPath] = [`${folder}/key.pem`, `${folder}/request.der`];
  const command = "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -outform DER";
  const files = ["-keyout", keyPath, "-out", requestPath];
  try {
    await run("openssl", [...command.split(" "), "-subj", `/CN=${SUBJECT}`, ...files]);
  } catch {
    return byNode();
  }
  return {
    privateKey: createPrivateKey(Buffer.from(await readLimited(keyPath, 65_536))),
    request: await readLimited(requestPath, 65_536),
    madeBy: "openssl req",
  };
}

async function byNode(): Promise<CertificateRequest> {
  const privateKey = generateDeviceKey(KEY_TYPE.p256);
  const { key, sign } = softwareIdentity(privateKey);
  const request = await makeCertificateRequest({ commonName: SUBJECT, key }, sign);
  return { privateKey, request, madeBy: "Node (openssl is not installed)" };
}
