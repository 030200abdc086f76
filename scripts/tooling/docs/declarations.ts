/** Reads the exports of the package's entry points from their sources: kind, comment, example and signature. */
import assert from "node:assert";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { type Node, SyntaxKind } from "typescript/ast";
import { API, type Checker, type Symbol as Declared, SymbolFlags } from "typescript/sync";

export interface Export {
  readonly name: string;
  readonly kind: "function" | "class" | "type" | "constant";
  /** The doc comment without its example. */
  readonly comment: string;
  readonly example: string | undefined;
  /** The declaration without bodies and private members. */
  readonly code: string;
  /** The first sentence of its file's comment. */
  readonly topic: string;
}

/** Fields that only some kinds of nodes have. */
type Parts = Node & {
  readonly body?: Node;
  readonly initializer?: Parts;
  readonly type?: Node;
  readonly members?: readonly Parts[];
};

/** Longer values of constants are left out. */
const MOST_VALUE_LINES = 16;
const TRIVIA = /^(?:\s+|\/\*[^]*?\*\/|\/\/.*)*/;

/** Returns the text of the doc comments in `trivia`, without their frames. */
export function commentsIn(trivia: string): string[] {
  return [...trivia.matchAll(/\/\*\*([^]*?)\*\//g)].map(([, text = ""]) => text.replace(/^ *\* ?/gm, "").trim());
}

export function firstSentence(comment: string): string {
  const [text = ""] = comment.replace(/\s+/g, " ").split(/ ?@(?:throws|param|returns)/);
  return (/^.*?\.(?= [A-Z`]|$)/.exec(text)?.[0] ?? text).trim();
}

/** Splits a node into the comments before it and its text up to `end`. */
function partsOf(node: Node, end = node.end): [string, string] {
  const text = node.getSourceFile().text.slice(node.pos, end);
  const [trivia = ""] = TRIVIA.exec(text) ?? [];
  return [trivia, text.slice(trivia.length).trimEnd()];
}

function memberOf(member: Parts): string[] {
  const [trivia, text] = partsOf(member, (member.body ?? (member.type && member.initializer))?.pos);
  if (/^(private |protected |((static|readonly|async|get|set) |\*)*#)/.test(text) || trivia.includes("@internal"))
    return [];
  const [comment] = /\/\*\*[^]*\*\//.exec(trivia) ?? [];
  return [...(comment === undefined ? [] : [`  ${comment}`]), `  ${text.replace(/\s*[=;]$/, "")};`];
}

function codeOf(node: Parts): string {
  if (node.kind === SyntaxKind.FunctionDeclaration) return `${partsOf(node, node.body?.pos)[1].replace(/;$/, "")};`;
  if (node.kind === SyntaxKind.ClassDeclaration) {
    const members = [...(node.members ?? [])];
    if (members[0] === undefined) return partsOf(node)[1];
    return [partsOf(node, members[0].pos)[1], ...members.flatMap(memberOf), "}"].join("\n");
  }
  if (node.kind !== SyntaxKind.VariableDeclaration) return partsOf(node)[1];
  const { initializer } = node;
  const [, whole] = partsOf(node);
  if (initializer?.kind === SyntaxKind.ArrowFunction) return `const ${partsOf(node, initializer.body?.pos)[1]} …;`;
  const isShown = node.type === undefined && whole.split("\n").length <= MOST_VALUE_LINES;
  return `const ${isShown ? whole : `${partsOf(node, initializer?.pos)[1]} …`};`;
}

function exportOf(name: string, symbol: Declared): Export {
  const all = symbol.declarations.map((declaration) => declaration.resolve() as Parts);
  // The implementation of an overloaded function is not a signature.
  const nodes = all.filter((node) => all.length === 1 || node.body === undefined);
  const first = nodes[0] as Parts;
  const statement = first.kind === SyntaxKind.VariableDeclaration ? first.parent.parent : first;
  const [trivia] = partsOf(statement);
  // A comment before an empty line is that of the file.
  const text = (trivia.endsWith("*/\n") ? commentsIn(trivia).at(-1) : undefined) ?? "";
  const [tag = "", example] = /@example\n```ts\n([^]*?)\n```/.exec(text) ?? [];
  const isFunction = symbol.flags & SymbolFlags.Function || example !== undefined;
  const other = symbol.flags & SymbolFlags.BlockScopedVariable ? "constant" : "type";
  return {
    name,
    kind: symbol.flags & SymbolFlags.Class ? "class" : isFunction ? "function" : other,
    comment: text.replace(tag, "").trim(),
    example,
    code: nodes.map((node) => codeOf(node).replace(/^export /, "")).join("\n"),
    topic: firstSentence(commentsIn(TRIVIA.exec(first.getSourceFile().text)?.[0] ?? "")[0] ?? ""),
  };
}

function exportsOf(checker: Checker, module: Declared, prefix = ""): Export[] {
  return checker.getExportsOfModule(module).flatMap((exported) => {
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & SymbolFlags.ValueModule) return exportsOf(checker, symbol, `${exported.name}.`);
    // Generated bindings of contracts are described by their Solidity interfaces.
    const isGenerated = symbol.declarations[0]?.path.includes("/typechain-types/") !== false;
    return isGenerated ? [] : [exportOf(`${prefix}${exported.name}`, symbol)];
  });
}

/** Returns the exports of each file, by name. @param folder for a file of settings */
export function readExports(files: readonly string[], folder: string): Export[][] {
  const settings = join(folder, "tsconfig.json");
  const compilerOptions = { module: "nodenext", noLib: true, types: [], skipLibCheck: true };
  writeFileSync(settings, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: folder });
  try {
    const [project] = api.createSnapshot({ openProjects: [settings] }).getProjects();
    assert(project, `TypeScript cannot open ${settings}`);
    const { checker, program } = project;
    const moduleOf = (file: string): Declared => {
      const source = program.getSourceFile(file);
      return (source && checker.getSymbolAtLocation(source)) ?? assert.fail(`${file} is not a module`);
    };
    const key = ({ name }: Export): string => `${name.toLowerCase()} ${name}`;
    return files.map((file) => exportsOf(checker, moduleOf(file)).toSorted((a, b) => (key(a) < key(b) ? -1 : 1)));
  } finally {
    api.close();
  }
}
