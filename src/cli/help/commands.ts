/** `swarmkeep completion` and `swarmkeep man`: files that describe the program, generated from its commands. */
import { join } from "node:path";

import { Argument, type Command } from "commander";

import { PUBLIC_FILE, PUBLIC_FOLDER, makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { action } from "../../terminal/command.js";
import { COMPLETIONS } from "./completion.js";
import { manPages } from "./man-pages.js";

/** Loads the program with all its commands. */
type Whole = () => Promise<Command>;

export function registerCompletion(group: Command, whole: Whole): void {
  group
    .description("print the script that completes commands, options and their values in a shell")
    .addArgument(new Argument("<shell>", "the shell that reads the script").choices(Object.keys(COMPLETIONS)))
    .action(
      action(async (context, _, shell) => {
        const script = COMPLETIONS[shell as keyof typeof COMPLETIONS](await whole());
        context.print({ shell, script }, script.trimEnd());
      }),
    );
}

export function registerMan(group: Command, whole: Whole): void {
  group
    .description("write a manual page for the program and for each command, for `man swarmkeep-mesh-deploy`")
    .requiredOption("--out <folder>", "folder of section 1 of the manual, such as ~/.local/share/man/man1")
    .action(
      action<{ readonly out: string }>(async (context, { out }) => {
        const pages = manPages(await whole(), new Date());
        await makeFolder(out, PUBLIC_FOLDER);
        for (const [name, page] of pages) await writeAtomically(join(out, name), page, PUBLIC_FILE);
        context.print({ folder: out, pages: pages.size }, `${pages.size} pages are in ${out}`);
      }),
    );
}
