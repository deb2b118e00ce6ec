/** The link's token. Each tab has its own copy, so a read-only tab stays read-only. */
const TOKEN_KEY = "skein-token";

export function readToken(): string {
  return sessionStorage.getItem(TOKEN_KEY) ?? "";
}

/**
 * Takes the token from the URL. A tab without one asks the other tabs of this origin, so that a
 * copied address works in this browser and nowhere else. `onChange` is called for a later token.
 */
export function watchToken(isConnected: () => boolean, onChange: () => void): void {
  storeUrlToken();
  // A new link that is pasted into this tab differs only after the #, which loads nothing.
  addEventListener("hashchange", () => storeUrlToken() && location.reload());
  const tabs = new BroadcastChannel(TOKEN_KEY);
  tabs.onmessage = ({ data }) => {
    if (data === "") {
      if (isConnected()) tabs.postMessage(readToken());
    } else if (readToken() === "") {
      sessionStorage.setItem(TOKEN_KEY, String(data));
      onChange();
    }
  };
  if (readToken() === "") tabs.postMessage("");
}

/** Moves the token from the URL to session storage, so that it is not shared or kept in history. */
function storeUrlToken(): boolean {
  const token = /^#t=([\w-]+)/.exec(location.hash)?.[1];
  if (token === undefined) return false;
  sessionStorage.setItem(TOKEN_KEY, token);
  history.replaceState(null, "", location.pathname);
  return true;
}
