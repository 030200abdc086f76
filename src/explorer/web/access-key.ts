/**
 * The access key for private data. It arrives in the URL fragment, which browsers do not send to servers, and is
 * kept in this origin's storage, which other ports cannot read.
 */
const NAME = "swarmkeep-key";
let key: string | null = null;

/**
 * Moves the access key from the URL to the browser's storage, so that copied links and the history do not contain it.
 */
export function takeKey(): void {
  const [, rest = "", given] = /^(?:#|(#.*)&)key=([\w-]{1,64})$/.exec(location.hash) ?? [];
  if (given === undefined) return;
  key = given;
  history.replaceState(history.state, "", `${location.pathname}${location.search}${rest}`);
  try {
    localStorage.setItem(NAME, given);
  } catch {
    // Without a storage, the key lasts until the page is reloaded.
  }
}

export function keyHeaders(): Readonly<Record<string, string>> {
  try {
    key = localStorage.getItem(NAME) ?? key;
  } catch {
    // If storage is unavailable, use the key in memory.
  }
  return key === null ? {} : { authorization: `Bearer ${key}` };
}
