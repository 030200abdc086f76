/** The library for CSV. The build bundles this file with its package, of which it uses a tenth. */
export { CsvError, Parser } from "csv-parse";
