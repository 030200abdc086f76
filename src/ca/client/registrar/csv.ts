/** The library for CSV. The build bundles this file with its package, of which it uses a twentieth. */
export { CsvError, parse } from "csv-parse/sync";
