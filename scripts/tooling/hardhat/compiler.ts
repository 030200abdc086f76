/** Hardhat plugin that announces each compilation, and shortens it without a change of the bytecode. */
import type { SolidityHooks } from "hardhat/types/hooks";
import type { HardhatPlugin } from "hardhat/types/plugins";
import type { CompilationJob } from "hardhat/types/solidity";

import { committedOutput } from "../compiler-output.mjs";
import { cachedOutput } from "./output-cache.js";

const PROGRESS_SECONDS = 30;
/** A compilation of more files than this usually includes several of the mesh's large contracts. */
const FEW_FILES = 5;
const NO_CODE = { object: "", opcodes: "", sourceMap: "", linkReferences: {}, immutableReferences: {} };

/**
 * Hardhat asks each run of the compiler for the code of all imported files too, and discards it. This hook asks only
 * for the code that becomes an artifact. Imported contracts get empty code, like abstract ones: Hardhat's network
 * aborts if the output lacks a contract.
 * @param isForced whether to ignore the committed output
 */
function onlyRootsOf(jobs: readonly CompilationJob[], isForced: boolean): SolidityHooks["invokeSolc"] {
  return async (context, compiler, input, config, next) => {
    const roots = jobs
      .filter(({ solcConfig }) => solcConfig === config)
      .flatMap(({ dependencyGraph }) => [...dependencyGraph.getRoots().values()])
      .map(({ inputSourceName }) => inputSourceName);
    const committed = isForced ? undefined : committedOutput(compiler.longVersion, input, roots);
    if (committed !== undefined) return committed;
    const { "*": all = {}, ...named } = input.settings.outputSelection;
    const outputSelection = { ...named, "*": { "": all[""] ?? [], "*": ["abi", "evm.methodIdentifiers"] } };
    for (const root of roots) Object.assign(outputSelection, { [root]: { ...named[root], ...all } });
    const reduced = { ...input, settings: { ...input.settings, outputSelection } };
    const compile = () => {
      const progress = announce(roots.length);
      return next(context, compiler, reduced, config).finally(() => clearInterval(progress));
    };
    const cache = process.env["SWARMKEEP_SOLC_CACHE"];
    const output = await (cache ? cachedOutput(cache, [compiler.longVersion, reduced], compile) : compile());
    for (const { evm } of Object.values(output.contracts ?? {}).flatMap((file) => Object.values(file))) {
      if (evm === undefined) continue;
      evm.bytecode ??= NO_CODE;
      evm.deployedBytecode ??= NO_CODE;
    }
    return output;
  };
}

/** Says how long the compiler will take, and reports at intervals until the returned timer is cleared. */
function announce(files: number): NodeJS.Timeout {
  const duration = files > FEW_FILES ? "This will take minutes" : "A large contract takes up to a minute";
  console.error(`Compiling ${files} Solidity ${files === 1 ? "file" : "files"}. ${duration}; the result is cached.`);
  let seconds = 0;
  const report = (): void => console.error(`Still compiling after ${(seconds += PROGRESS_SECONDS)} s ...`);
  return setInterval(report, PROGRESS_SECONDS * 1000);
}

const build: SolidityHooks["build"] = async (context, paths, options, next) => {
  const plan = await context.solidity.getCompilationJobs(paths, options);
  if (!plan.success || plan.compilationJobsPerFile.size === 0) return next(context, paths, options);

  const hooks = {
    invokeSolc: onlyRootsOf([...new Set(plan.compilationJobsPerFile.values())], options?.force === true),
  };
  context.hooks.registerHandlers("solidity", hooks);
  try {
    return await next(context, paths, options);
  } finally {
    context.hooks.unregisterHandlers("solidity", hooks);
  }
};

export const compiler: HardhatPlugin = {
  id: "swarmkeep:compiler",
  hookHandlers: { solidity: async () => ({ default: async () => ({ build }) }) },
};
