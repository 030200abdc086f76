/**
 * Hardhat plugin for `hardhat node`. The node listens on loopback also in a container, where Hardhat would offer its
 * unlocked accounts on every interface. It prints transactions instead of all requests, since validators poll it.
 */
import type { NetworkHooks } from "hardhat/types/hooks";
import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { override } from "./override.js";

const SENDS = new Set(["eth_sendTransaction", "eth_sendRawTransaction"]);

/** A transaction that has reverted is in a block, and the explorer finds it by its hash. */
function failureOf(error: { readonly message: string; readonly data?: unknown }): string {
  // An error with a stack trace has the hash itself, and only the returned bytes as its data.
  const { transactionHash: hash } = (error.data instanceof Object ? error.data : error) as { transactionHash?: string };
  return `Transaction failed: ${error.message}${hash ? ` (${hash})` : ""}`;
}

const node: TaskOverrideActionFunction = (args, hre, runSuper) => {
  let isStarting = true;
  const onRequest: NetworkHooks["onRequest"] = async (context, connection, request, next) => {
    // The task turns the log on, whatever the network's `loggingEnabled` says. Later requests come from clients.
    if (isStarting && request.method === "hardhat_setLoggingEnabled") {
      isStarting = false;
      return { jsonrpc: "2.0", id: request.id, result: true };
    }
    if (!SENDS.has(request.method)) return next(context, connection, request);
    try {
      const answer = await next(context, connection, request);
      console.log("error" in answer ? failureOf(answer.error) : `Transaction ${answer.result}`);
      return answer;
    } catch (error) {
      if (error instanceof Error) console.log(failureOf(error));
      throw error;
    }
  };
  hre.hooks.registerHandlers("network", { onRequest });
  return runSuper({ ...args, hostname: args["hostname"] ?? "127.0.0.1" });
};

export const quietNode: HardhatPlugin = { id: "swarmkeep:quiet-node", tasks: [override("node", node)] };
