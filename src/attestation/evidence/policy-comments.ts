/** Keeps a registrar's comments when a policy's file is written again. */

const TOKEN = /"(?:[^"\\\n]|\\.)*"|\/\/.*|\/\*[^]*?\*\/|\n/g;

/** Normalises a token, since the same digest can be written in several forms. */
const normal = (text: string): string => text.toLowerCase().replaceAll(/0x|[\s:]/g, "");

/**
 * Groups a file's comments by the JSON name or value that they belong to: the one before them on the same line, or else
 * the next one. Comments outside the fields have the key "".
 */
function commentsIn(text: string): Map<string, string[]> {
  const comments = new Map<string, string[]>();
  const attach = (anchor: string, found: readonly string[]): void => {
    if (found.length > 0) comments.set(anchor, [...(comments.get(anchor) ?? []), ...found]);
  };
  let waiting: string[] = [];
  let onLine: string | undefined;
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === "\n") onLine = undefined;
    else if (token.startsWith('"')) {
      attach((onLine = normal(token)), waiting);
      waiting = [];
    } else if (onLine === undefined) waiting.push(token.trimEnd());
    else attach(onLine, [token.trimEnd()]);
  }
  attach("", waiting);
  return comments;
}

/** Puts each comment of `previous` above the line of its name or value, or at the end if that is gone. */
export function withCommentsOf(previous: string, formatted: string): string {
  const own = new Set([...commentsIn(formatted).values()].flat());
  const comments = commentsIn(previous);
  const take = (anchor: string): string[] => {
    const found = comments.get(anchor) ?? [];
    comments.delete(anchor);
    return found.filter((comment) => !own.has(comment));
  };
  const lines = formatted
    .trimEnd()
    .split("\n")
    .flatMap((line) => {
      const indent = line.slice(0, line.length - line.trimStart().length);
      return [
        ...(line.match(TOKEN) ?? []).flatMap((token) => take(normal(token))).map((comment) => indent + comment),
        line,
      ];
    });
  return `${[...lines, ...[...comments.keys()].flatMap(take)].join("\n")}\n`;
}
