/** Re-exports the CSV parser. The build bundles the code that is used, a tenth of the package, into this module. */
export { CsvError, Parser } from "csv-parse";
