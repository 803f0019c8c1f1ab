// When views refresh: on each of the server's notices, which come when its cache has fresh answers.

import { Store } from "./store";

export type Connection = "live" | "paused" | "reconnecting";

/** Without notices for this long, views refresh by themselves and the stream is opened again. */
const SILENCE_MS = 8000;

export const refreshes = new Store(0);
export const connection = new Store<Connection>("reconnecting");
export const isPaused = new Store(false);

export function refresh(): void {
  refreshes.set(refreshes.value + 1);
}

/** Returns the function that stops listening. */
export function listenForNotices(): () => void {
  let stream: EventSource | undefined;
  let watchdog: number | undefined;
  const close = (): void => {
    stream?.close();
    clearTimeout(watchdog);
  };
  const expectNotice = (): void => {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => {
      refresh();
      open();
    }, SILENCE_MS);
  };
  const open = (): void => {
    close();
    // A hidden tab would keep the shards busy, and hold one of the browser's six connections.
    if (isPaused.value || document.hidden) return connection.set("paused");
    connection.set("reconnecting");
    stream = new EventSource("api/v1/stream");
    stream.onerror = () => connection.set("reconnecting");
    stream.onmessage = () => {
      connection.set("live");
      expectNotice();
      refresh();
    };
    expectNotice();
  };
  const unsubscribe = isPaused.subscribe(open);
  document.addEventListener("visibilitychange", open);
  open();
  return () => {
    close();
    unsubscribe();
    document.removeEventListener("visibilitychange", open);
  };
}
