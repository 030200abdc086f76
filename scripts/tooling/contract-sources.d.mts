export function areDeployedCurrent(): boolean;
