/** Values that last as long as the browser's tab. A browser may forbid this storage. */

export function load(key: string): string | null {
  try {
    return sessionStorage.getItem(`quorate.${key}`);
  } catch {
    return null;
  }
}

/** Stores a value, or removes it if it is null. Returns whether the browser has allowed that. */
export function store(key: string, value: string | null): boolean {
  try {
    if (value === null) sessionStorage.removeItem(`quorate.${key}`);
    else sessionStorage.setItem(`quorate.${key}`, value);
    return true;
  } catch {
    return false;
  }
}

/** Returns a value, and removes it. */
export function take(key: string): string | null {
  const value = load(key);
  store(key, null);
  return value;
}
