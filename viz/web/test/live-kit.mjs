// Changes what a page receives on its live socket.
//
// This happens inside the page. Playwright's `routeWebSocket` takes each message through Node.js and back, without
// flow control. On a busy machine the messages then queue up, and every later command times out behind them.

/**
 * Call it before the page loads. `edit` is a function or its source, and runs in the page. It gets each parsed
 * message, and returns the one to deliver, or null to drop it.
 */
export const editLiveMessages = (page, edit) => page.addInitScript(`(${replaceWebSocket})(${edit})`);

/** Sends the page's last request again, without its knowledge. It needs `editLiveMessages`. */
export const repeatLiveRequest = (page) => page.evaluate(() => window.repeatLiveRequest());

/** Runs in the page. */
function replaceWebSocket(edit) {
  window.WebSocket = class extends WebSocket {
    constructor(...args) {
      super(...args);

      // This listener is the first, so it runs before the page's own.
      this.addEventListener("message", (event) => {
        const message = edit(JSON.parse(event.data));
        if (message) Object.defineProperty(event, "data", { value: JSON.stringify(message) });
        else event.stopImmediatePropagation();
      });
    }

    send(request) {
      super.send(request);
      window.repeatLiveRequest = () => super.send(request);
    }
  };
}
