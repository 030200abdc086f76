#!/usr/bin/env node
/** The command `age-plugin-swarmkeep`. Checks the version of Node before it loads anything that an old version cannot. */
import { exitOnOldNode } from "./node-versions.js";

exitOnOldNode();
await import("./age-program.js");
