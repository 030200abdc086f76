/**
 * Mines a block soon after each one with transactions, which makes that one final. Validators act on final blocks only, so
 * each step of a ceremony would wait for the next second; a shorter interval would keep idle validators busy instead.
 */
import { Endpoint } from "../../src/ledger/endpoint.js";
import { LOCAL_CHAIN_ID, type LocalNode } from "../../src/ledger/local-node.js";

/** Time for the other members' transactions of the same step, whose blocks make the earlier ones final. */
const DELAY_MILLISECONDS = 150;

/** @returns a function that stops it */
export async function finalisePromptly({ webSocketUrl }: LocalNode): Promise<() => void> {
  const endpoint = new Endpoint({ url: webSocketUrl, chainId: LOCAL_CHAIN_ID });
  let timer: NodeJS.Timeout | undefined;
  async function mineIfUseful(): Promise<void> {
    const count = await endpoint.send("eth_getBlockTransactionCountByNumber", ["latest"]);
    if (Number(count) > 0) await endpoint.send("evm_mine");
  }
  await endpoint.subscribeHeads(() => {
    clearTimeout(timer);
    // After a failure, the chain's next regular block has the same effect.
    timer = setTimeout(() => void mineIfUseful().catch(() => undefined), DELAY_MILLISECONDS);
  });
  return () => {
    clearTimeout(timer);
    endpoint.close();
  };
}
