/** A worker thread that issues as many certificates as each message says, and then answers. */
import { parentPort } from "node:worker_threads";

import { x509Issuer } from "./x509-issuer.js";

const issue = x509Issuer();
parentPort?.on("message", (count: number) => void issue(count).then(() => parentPort?.postMessage(count, [])));
