/** The process that the validators of a local mesh share. It starts each one by a message of validator-host.ts. */
import { setMaxListeners } from "node:events";

import { loadHttpAlone } from "../base/runtime/lean-http.js";
import { endWithOwner } from "../base/runtime/owner.js";
import { eraseTemporariesOnSignals } from "../base/runtime/temporaries.js";
import { tuneForColdCode } from "./start-tuning.js";

/** One abort signal can serve requests to 32 members. */
const LISTENERS = 100;

endWithOwner();
eraseTemporariesOnSignals();
setMaxListeners(LISTENERS);
await loadHttpAlone();
const { hostValidators } = await import("./hosted-validators.js");
await import("../daemon/daemon.js");
tuneForColdCode();
hostValidators();
