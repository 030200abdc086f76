/** The task of `fleet run` that tightens fleets, and erases the keys that devices have received. */
import { Upkeep, upkeepText } from "../../registrar/upkeep.js";
import type { DaemonTask } from "./daemon-task.js";
import { warn } from "../shared/warning.js";

export function upkeepTask(intervalSeconds: number): DaemonTask {
  return ({ context, session, signal }) =>
    new Upkeep(session, (event) => {
      if ("remedy" in event && context.globals.json !== true) warn(context, upkeepText(event));
      else context.print(event, `protection   ${event.message}`);
    }).run(intervalSeconds, signal);
}
