/** Links to the pages of a local mesh's explorer. */

export interface ExplorerAddress {
  /** Without a final slash. */
  readonly url: string;
  /** The access key for private data, if the explorer shows any. */
  readonly key: string | undefined;
}

/** Returns the URL of a page. The access key is in the fragment, which browsers do not send to servers. */
export function linkTo({ url, key }: ExplorerAddress, path: string): string {
  // The slash ends the host name, so that no path can lead the key to another host.
  const page = `${url}/${path.replace(/^\//, "")}`;
  return key === undefined ? page : `${page}${path.includes("#") ? "&" : "#"}key=${key}`;
}
