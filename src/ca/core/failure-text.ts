/** Phrases about the first failure of devices, which commands and the explorer's pages share. */

interface NamedEnd {
  readonly name: string;
  readonly onlyClients?: true;
}

export function endText({ name, onlyClients }: NamedEnd): string {
  return `the end of ${onlyClients ? "clients' oldest copies of " : ""}${name}`;
}

export function failingText(first: NamedEnd): string {
  return `${first.onlyClients ? "clients may be" : "devices have been"} failing since ${endText(first)}`;
}
