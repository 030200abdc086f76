/** Finds the types that the exports of the package name, in the declarations of the last build. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { type Node, SyntaxKind } from "typescript/ast";
import { API, type Checker, type Symbol as Declared, SymbolFlags } from "typescript/sync";

const BUILT = fileURLToPath(new URL("../dist/", import.meta.url)).replaceAll("\\", "/");
/** Declarations with a name of their own, unlike members and parameters. */
const NAMED =
  SymbolFlags.Interface |
  SymbolFlags.TypeAlias |
  SymbolFlags.Class |
  SymbolFlags.Function |
  SymbolFlags.BlockScopedVariable;

function identifiersIn(node: Node, found: Node[] = []): Node[] {
  if (node.kind === SyntaxKind.Identifier) found.push(node);
  node.forEachChild((child) => void identifiersIn(child, found));
  return found;
}

const resolved = (checker: Checker, symbol: Declared): Declared =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

/** Also the members of `export * as`. */
function exportsOf(checker: Checker, module: Declared): Declared[] {
  return checker
    .getExportsOfModule(module)
    .map((symbol) => resolved(checker, symbol))
    .flatMap((symbol) => (symbol.flags & SymbolFlags.ValueModule ? exportsOf(checker, symbol) : [symbol]));
}

/** The path below `dist`; empty for other packages. The compiler writes paths in lower case if the file system ignores it. */
function fileOf(symbol: Declared): string {
  const path: string = symbol.declarations[0]?.path ?? "";
  return path.toLowerCase().startsWith(BUILT.toLowerCase()) ? path.slice(BUILT.length) : "";
}

/**
 * Returns for each file of declarations the types of the package's sources that its exports name, also through other
 * types, and that it does not export: as `file: name`.
 * @param folder for a file of settings
 */
export function missingExports(files: readonly string[], folder: string): string[][] {
  const settings = join(folder, "tsconfig.json");
  const compilerOptions = { module: "nodenext", noLib: true, types: [], skipLibCheck: true };
  writeFileSync(settings, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: folder });
  try {
    const { checker, program } = api.createSnapshot({ openProjects: [settings] }).getProjects()[0]!;
    return files.map((file) => {
      const exported = exportsOf(checker, checker.getSymbolAtLocation(program.getSourceFile(file)!)!);
      const reached = new Map(exported.map((symbol) => [symbol.id, symbol]));
      const known = reached.size;
      // The loop also visits the entries that it adds.
      for (const symbol of reached.values()) {
        if (!fileOf(symbol).startsWith("src/")) continue;
        const names = symbol.declarations.flatMap((declaration) => identifiersIn(declaration.resolve()!));
        for (const found of new Set(checker.getSymbolAtLocation(names))) {
          const named = found && resolved(checker, found);
          if (named !== undefined && named.flags & NAMED && fileOf(named) !== "") reached.set(named.id, named);
        }
      }
      return [...reached.values()]
        .slice(known)
        .map((symbol) => `${fileOf(symbol)}: ${symbol.name}`)
        .toSorted();
    });
  } finally {
    api.close();
  }
}
