/** Paths of the API and of the page, with users' names in them. */

/** Thrown for a name that no browser can send as a part of a path. */
export class NameError extends Error {
  override name = "NameError";
}

/**
 * Encodes a name as one part of a path.
 *
 * Browsers take the parts `.` and `..` out of a URL, encoded or not: a request would go to another path than was meant.
 */
export function segment(name: string): string {
  if (name === "." || name === "..") {
    throw new NameError(`Browsers cannot put the name “${name}” in a URL. Use “quorate ctl” instead.`);
  }
  return encodeURIComponent(wellFormed(name));
}

/** A template for paths: `` path`queues/${vhost}/${name}` `` encodes what is put into it. */
export function path(fixed: TemplateStringsArray, ...names: (string | number)[]): string {
  return fixed.reduce((done, text, at) => done + segment(String(names[at - 1])) + text);
}

/** Writes `~` for each `%` of an encoded path, as the API reads it with `escape=tilde`. Proxies do not decode that. */
export function tildeEscaped(encoded: string): string {
  return encoded.replaceAll("~", "%7E").replaceAll("%", "~");
}

/** Builds a link to a place on this page. Nothing is left out of it, since the server never sees this part of a URL. */
export function place(parts: string[], query: Record<string, string | undefined> = {}): string {
  const asked = new URLSearchParams();
  for (const [key, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") asked.set(key, wellFormed(value));
  }
  const text = asked.toString();
  return `#/${parts.map((part) => encodeURIComponent(wellFormed(part))).join("/")}${text === "" ? "" : `?${text}`}`;
}

export interface Place {
  parts: string[];
  query: URLSearchParams;
}

/** Reads the place back from the part of the URL after `#`. What cannot be decoded stays as it is. */
export function readPlace(hash: string): Place {
  const [way, query] = splitOnce(hash.replace(/^#?\/?/, ""), "?");
  return { parts: way === "" ? [] : way.split("/").map(decoded), query: new URLSearchParams(query) };
}

function splitOnce(text: string, at: string): [string, string] {
  const place = text.indexOf(at);
  return place < 0 ? [text, ""] : [text.slice(0, place), text.slice(place + at.length)];
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Replaces halves of characters, which cannot be encoded. */
function wellFormed(text: string): string {
  return text.replace(/[\uD800-\uDBFF](?![\uDC00-\uDFFF])|(?<![\uD800-\uDBFF])[\uDC00-\uDFFF]/g, "\uFFFD");
}
