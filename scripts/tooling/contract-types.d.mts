export function writeAllTypes(): Promise<void>;
