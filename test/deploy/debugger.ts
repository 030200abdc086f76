/** A command that waits for Node's debugger, and prints the HTTP status of the page that would list its address. */
export const ASK_DEBUGGER =
  "curl -s --retry 20 --retry-connrefused -o /dev/null -w '%{http_code}' http://127.0.0.1:9229/json";
