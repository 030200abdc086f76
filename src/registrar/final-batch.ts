/** Waits until validators can know a registered batch. */
import { during } from "../base/runtime/activity.js";
import { openBatch } from "./batches.js";
import { untilFinal } from "./line/completion.js";
import type { RegistrarSession } from "./session.js";

/** Call it outside a folder turn, since finality takes minutes on some chains. @throws the errors of `untilFinal` */
export async function untilBatchIsFinal(session: RegistrarSession, name: string): Promise<void> {
  const mined = { name, batch: await openBatch(session.registrar, name, {}), block: 0 };
  await during("waiting until the registration is final", () =>
    session.connected((connection) => untilFinal(session, connection, mined, () => new AbortController().signal)),
  );
}
