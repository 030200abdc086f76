/** Ends the demonstration: the committee rotates again, and the explorer judges the mesh. */
import * as v from "../base/encoding/schema.js";
import { httpRequest } from "../base/net/http-request.js";
import { explorerAddress } from "../local/explorer-process.js";
import { type LocalMesh, until } from "../local/local-mesh.js";
import type { Progress } from "../terminal/progress.js";
import { resumeRotation } from "./rotation-story.js";

/** Time for the explorer to hear from the new members, whom it asks every 5 s. It ends before the next handover. */
const SETTLING_MILLISECONDS = 15_000;
const HEALTH = v.object({
  level: v.string(),
  title: v.string(),
  findings: v.array(v.object({ detail: v.string() })),
});

/** Reports a problem instead of failing: a continued mesh may have one that only its user can solve. */
export function tellHealth(local: LocalMesh, progress: Progress): Promise<void> {
  return progress.step("health", async () => {
    const epoch = await resumeRotation(local);
    const url = `${explorerAddress(local.running).url}/api/health`;
    const limit = performance.now() + SETTLING_MILLISECONDS;
    let verdict = "";
    await until(local.running, "the explorer judges the mesh", 120, async () => {
      const { body } = await httpRequest(url, { maximumBytes: 1 << 20, milliseconds: 60_000 });
      const { level, title, findings } = v.readJson(HEALTH, body, v.unexpected(url));
      verdict = `${level}: ${title}${level === "good" ? "" : `. ${findings[0]?.detail}`}`;
      return level === "good" || performance.now() > limit;
    });
    return { detail: `epoch ${epoch} has begun, and the explorer reports ${verdict}`, value: undefined };
  });
}
