/** Characters that names of files cannot have, or that would make them look like others. */
// eslint-disable-next-line no-control-regex -- Control characters are among them.
const FORBIDDEN = /[\u0000-\u001F\u007F-\u009F\u200B-\u200F\u2028-\u202E\u2066-\u2069"*/:<>?\\|]+/g;

/** Gives the user a file. Resource name may hold users' text: what a file system cannot have is left out. */
export function download(name: string, content: BlobPart, type = "application/octet-stream"): void {
  const url = URL.createObjectURL(new Blob([content], { type }));
  const link = document.createElement("a");
  link.href = url;
  link.download = name.replace(FORBIDDEN, "_").slice(0, 120);
  link.click();
  // The browser reads the content after this function has returned.
  setTimeout(() => URL.revokeObjectURL(url), 10_000);
}
