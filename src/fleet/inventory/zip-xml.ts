/**
 * Re-exports the libraries for the ZIP, XML and number formats of workbooks. The build bundles their code into this
 * module.
 */
export { format as formatNumber } from "numfmt";
export { Parser as XmlParser } from "saxen";
export { fromBufferPromise as openZipBytes, openPromise as openZipFile } from "yauzl";
