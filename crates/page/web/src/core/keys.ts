/** Keys that work everywhere on the page. */

import { signal } from "@preact/signals";
import { go } from "./router";

export const PLACES: readonly (readonly [key: string, name: string, place: string])[] = [
  ["o", "Overview", ""],
  ["q", "Queues", "queues"],
  ["x", "Exchanges", "exchanges"],
  ["c", "Connections", "connections"],
  ["h", "Channels", "channels"],
  ["m", "MQTT sessions", "mqtt"],
  ["r", "Retained messages", "retained"],
  ["w", "Where is my message?", "trace"],
  ["p", "Policies", "policies"],
  ["l", "Links", "links"],
  ["v", "Virtual hosts", "vhosts"],
  ["u", "Users", "users"],
  ["n", "Nodes", "cluster"],
  ["e", "Events", "events"],
  ["d", "Definitions", "definitions"],
];

export const areKeysShown = signal(false);
/** How long `g` waits for its second key. */
const SECOND_KEY_MS = 1_500;
let goneAt = -Infinity;

function isTyping(target: EventTarget | null): boolean {
  return target instanceof HTMLElement && target.closest("input, textarea, select, dialog") !== null;
}

export function listen(): void {
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return;
    if (press(event.key, event.timeStamp)) event.preventDefault();
  });
}

function press(key: string, at: number): boolean {
  const isSecond = at - goneAt < SECOND_KEY_MS;
  goneAt = -Infinity;
  if (isSecond) {
    const place = PLACES.find(([letter]) => letter === key);
    if (place !== undefined) go(place[2] === "" ? [] : [place[2]]);
    return place !== undefined;
  }
  if (key === "g") goneAt = at;
  else if (key === "?") areKeysShown.value = true;
  else if (key === "/") return focusSearch();
  else if (key === "j" || key === "k") return step(key === "j" ? 1 : -1);
  return false;
}

function focusSearch(): boolean {
  const search = document.querySelector<HTMLInputElement>("[data-search]");
  search?.focus();
  search?.select();
  return search !== null;
}

/** Moves to the next or the previous row of the table, at its first link. */
function step(by: number): boolean {
  const links = [...document.querySelectorAll("main tbody tr")].map((row) => row.querySelector("a"));
  const rows = links.filter((link) => link !== null);
  const at = rows.findIndex((link) => link === document.activeElement);
  rows[at < 0 ? 0 : Math.min(rows.length - 1, Math.max(0, at + by))]?.focus();
  return rows.length > 0;
}
