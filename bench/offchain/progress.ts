/** Prints a line about a long benchmark's progress. Standard output is for its result. */
export const note = (text: string): void => console.error(`${new Date().toISOString()} ${text}`);
