/** The libraries for the ZIP and XML of workbooks. The build bundles this file with their packages. */
export { Parser as XmlParser } from "saxen";
export { fromBufferPromise as openZipBytes, openPromise as openZipFile } from "yauzl";
