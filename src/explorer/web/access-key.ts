/**
 * The key for a registrar's data. It comes in the fragment of the printed address, which browsers send to no server, and
 * is kept in the storage of this origin, which includes the port.
 */
const NAME = "swarmkeep-key";
let key: string | null = null;

/** Moves a key from the address to the storage, so that copied links and the history do not have it. */
export function takeKey(): void {
  const [, given] = /^#key=([\w-]{1,64})$/.exec(location.hash) ?? [];
  if (given === undefined) return;
  key = given;
  history.replaceState(history.state, "", `${location.pathname}${location.search}`);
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
    // As above.
  }
  return key === null ? {} : { authorization: `Bearer ${key}` };
}
