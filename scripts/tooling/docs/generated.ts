/** Lists the files of `docs` that are generated from the sources. `npm run docs` writes them, and a test compares them. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { openApiText } from "../../../src/registrar/http/openapi.js";
import { ROUTES } from "../../../src/registrar/http/routes.js";
import { commandsPage } from "./commands-page.js";
import { deadlinesPage } from "./deadlines-page.js";
import { errorsPage } from "./errors-page.js";
import { examples, formatExample } from "./examples.js";
import { libraryPages } from "./library-pages.js";
import { routesPage } from "./routes-page.js";
import { settingsPage } from "./settings-files.js";
import { VECTORS_PATH, vectorsText } from "./vectors/vectors.js";

/** Returns the text of each page by its path in the checkout `project`. */
export async function generatedPages(project: string): Promise<Map<string, string>> {
  const scratch = await mkdtemp(join(tmpdir(), "swarmkeep-docs-"));
  try {
    return new Map([
      ["docs/reference/commands.md", await commandsPage()],
      ["docs/reference/errors.md", errorsPage(join(project, "src"))],
      ["docs/reference/deadlines.md", deadlinesPage()],
      ["docs/reference/routes.md", routesPage()],
      ["docs/reference/registrar-openapi.json", openApiText(ROUTES)],
      ["docs/reference/settings.md", settingsPage()],
      ...[...libraryPages(project, scratch)].map(([name, text]) => [`docs/reference/${name}`, text] as const),
    ]);
  } finally {
    await rm(scratch, { recursive: true });
  }
}

/** Returns the text of each example of the protocol, and of its vectors, by its path. */
export async function generatedExamples(): Promise<Map<string, string>> {
  const texts = Object.entries(await examples()).map(
    ([name, example]) => [`docs/examples/${name}.json`, formatExample(example)] as const,
  );
  return new Map([...texts, [VECTORS_PATH, vectorsText()]]);
}
