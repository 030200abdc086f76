/** Extracts the texts that users read from sources, pages and configuration. In all of them, backticks enclose code. */
import { type ESTree, Visitor, parseSync } from "vite";

/** Stands for a value that is known only at run time. */
const VALUE = "…";

const asCode = (line: string): string => `\`${line.replaceAll("`", "'")}\``;
const joinedLines = (text: string): string => text.replace(/\\\n[\s#]*/g, "");

/**
 * Returns the strings of a source file, the sections of a page, or any other file as one text.
 * @param wanted selects the declarations of a source file
 */
export function textsOf(file: string, content: string, wanted = /^/): string[] {
  if (/\.(tsx?|mjs)$/.test(file)) return stringsOf(file, content, wanted);
  return file.endsWith(".md") ? sectionsOf(content) : [configurationOf(content)];
}

/** Each paragraph, item of a list, row of a table and line of a block becomes one line. */
function sectionsOf(page: string): string[] {
  return page
    .split(/^ *```.*$/m)
    .map((part, i) =>
      i % 2 === 0
        ? part.replace(/(?<=.)\n(?! *([|#\n]|[-*] |\d+\. ))[ >]*/g, " ").replace(/(?<=^#+ )swarmkeep .*/gm, asCode)
        : joinedLines(part).replace(/.+/g, lineOfCode),
    )
    .join("")
    .split(/^(?=#+ )/m);
}

function configurationOf(content: string): string {
  return joinedLines(content)
    .replace(/^((?:[^`\n]*`[^`\n]*`)*[^`\n]*`[^`\n]*)\n[\s#*/]*/gm, "$1 ")
    .replace(/^# {2,}/gm, "") // An indented comment is a command to copy.
    .replace(/^ExecStart=(.*)/gm, "Run `$1`")
    .replace(/.+/g, lineOfCode);
}

/** Comments, the annotations of alerts and lines with backticks are prose. */
function lineOfCode(line: string): string {
  if (/`|^\s*(summary|description):/.test(line)) return ` ${line}`;
  const [code = "", ...comment] = line.split(/(?:^|\s)(?:#>?|\/\/) /);
  return `${code.trim() === "" ? "" : asCode(code.trim())} ${comment.join(" ")}`;
}

/** A text with conditions is returned twice: with all first branches, and with all second ones. */
function stringsOf(file: string, whole: string, wanted: RegExp): string[] {
  if (!wanted.test(whole)) return [];
  // Parsing all declarations would take several times as long.
  const declarations = whole.replace(/^ *\/\*\*[^]*?\*\//gm, "").split(/^(?=(?:export|const|function|async|class) )/m);
  const source = declarations.filter((one) => wanted.test(one)).join("");
  if (source === "") return [];
  const { program, errors } = parseSync(file, source, { preserveParens: false });
  if (errors.length > 0) {
    // The cut may have been within a template.
    if (wanted.test("")) throw new Error(`${file}: ${errors[0]?.message}`);
    return stringsOf(file, whole, /^/);
  }
  const texts = new Set<string>();
  const taken = new Set<ESTree.Node>();

  function render(node: ESTree.Node, branch: "consequent" | "alternate"): string {
    const inner = (part?: ESTree.Node): string => (part === undefined ? "" : render(part, branch));
    taken.add(node);
    switch (node.type) {
      case "Literal":
        return typeof node.value === "string" ? node.value : VALUE;
      case "TemplateLiteral":
        return node.quasis.map(({ value }, i) => `${value.cooked}${inner(node.expressions[i])}`).join("");
      case "BinaryExpression":
        return node.operator === "+" ? inner(node.left) + inner(node.right) : VALUE;
      case "ConditionalExpression":
        return inner(node[branch]);
      case "CallExpression":
        // `next` of src/terminal/command.ts completes a command line.
        return source.startsWith("context.next(", node.start) ? `swarmkeep ${inner(node.arguments[0])}` : VALUE;
      case "JSXText":
        return node.value.replace(/\s+/g, " ");
      case "JSXExpressionContainer":
        return inner(node.expression);
      case "JSXFragment":
      case "JSXElement": {
        const text = node.children.map(inner).join("");
        return source.startsWith("<code", node.start) ? asCode(text) : `${text}\n`;
      }
      default:
        return VALUE;
    }
  }

  function add(node: ESTree.Node): void {
    if (!taken.has(node)) texts.add(render(node, "consequent")).add(render(node, "alternate"));
  }

  /** Joins the words of a command line. A child's arguments that do not name its command are left out. */
  function addWords(list: readonly (ESTree.Node | null)[], isArgumentList: boolean): void {
    const nodes = list.filter((one) => one !== null);
    const option = nodes.findIndex((one) => /^["`]--\S+$/.test(source.slice(one.start, one.end)));
    const first = nodes.findIndex((one) => /^"[a-z]/.test(source.slice(one.start, one.end)));
    if (option < 0) return;
    if (first >= 0 && first < option) {
      texts.add(
        asCode(
          nodes
            .slice(first)
            .map((one) => render(one, "consequent"))
            .join(" "),
        ),
      );
    } else if (isArgumentList) nodes.forEach((one) => render(one, "consequent"));
  }

  new Visitor({
    ArrayExpression: ({ elements }) => addWords(elements, true),
    Literal: add,
    TemplateLiteral: add,
    BinaryExpression: add,
    CallExpression(node) {
      addWords(node.arguments, source.endsWith(".push", node.callee.end));
      add(node);
    },
    JSXElement: add,
    JSXFragment: add,
  }).visit(program);
  return [...texts].filter((text) => wanted.test(text));
}
