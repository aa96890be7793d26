/** Tables, and lists that the server searches, sorts and cuts into pages. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { PageOf } from "../core/documents";
import { count, plural } from "../core/format";
import { type Live, useLive } from "../core/live";
import { ask, here } from "../core/router";
import { Failure } from "./notice";

export interface Column<T> {
  title: string;
  cell: (item: T) => ComponentChildren;
  /** The field by which the server sorts; without it the column cannot be sorted by. */
  sort?: string;
  isNumber?: boolean;
  /** Whether a phone leaves the column out. */
  isMinor?: boolean;
  /** Whether only those hear the title who do not see the column. */
  isUntitled?: boolean;
}

interface TableProps<T> {
  label: string;
  columns: readonly Column<T>[];
  items: readonly T[];
  id: (item: T) => string;
  /** Stands in the place of an empty table. */
  empty?: ComponentChildren;
  sorted?: { by: string; isReversed: boolean; sort: (by: string, isNumber: boolean) => void };
}

export function Table<T>({ label, columns, items, id, empty = "There are none.", sorted }: TableProps<T>) {
  if (items.length === 0) return <p class="quiet empty">{empty}</p>;
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <Head key={column.title} column={column} sorted={sorted} />
            ))}
          </tr>
        </thead>
        <tbody>
          {items.map((item) => (
            <tr key={id(item)}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(item)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function classOf<T>({ isNumber = false, isMinor = false }: Column<T>): string {
  return `${isNumber ? "number" : ""} ${isMinor ? "minor" : ""}`.trim();
}

function Head<T>({ column, sorted }: { column: Column<T>; sorted: TableProps<T>["sorted"] }) {
  const { title, sort, isNumber = false } = column;
  const kind = classOf(column);
  if (sorted === undefined || sort === undefined) {
    return (
      <th scope="col" class={kind}>
        {column.isUntitled === true ? <span class="hidden">{title}</span> : title}
      </th>
    );
  }
  const isBy = sorted.by === sort;
  return (
    <th scope="col" class={kind} aria-sort={isBy ? (sorted.isReversed ? "descending" : "ascending") : undefined}>
      <button type="button" class="sort" onClick={() => sorted.sort(sort, isNumber)}>
        {title}
        <span aria-hidden="true">{isBy ? (sorted.isReversed ? " ↓" : " ↑") : ""}</span>
      </button>
    </th>
  );
}

interface ListProps<T> {
  /** What the items are, in the plural. */
  what: string;
  path: string;
  /** The fields to ask for, so that long lists stay light. */
  fields?: string;
  columns: readonly Column<T>[];
  id: (item: T) => string;
  /** Stands beside the search. */
  children?: ComponentChildren | ((live: Live<PageOf<T>>) => ComponentChildren);
  empty?: ComponentChildren;
}

/** A list of any length. Search, order and page are in the URL, so that they can be kept and sent. */
export function List<T>({ what, path, fields, columns, id, children, empty }: ListProps<T>) {
  const { query } = here.value;
  const [page, name, by] = [Number(query.get("page")) || 1, query.get("name") ?? "", query.get("sort") ?? ""];
  const isReversed = query.get("reverse") === "true";
  const live = useLive<PageOf<T>>(path, {
    page,
    page_size: 50,
    name,
    use_regex: query.get("regex") ?? undefined,
    sort: by,
    sort_reverse: isReversed ? true : undefined,
    columns: fields,
  });
  const { data, error } = live;
  // The list became shorter than the page that the URL asks for.
  const isBeyond = error?.status === 400 && page > 1;
  useEffect(() => {
    if (isBeyond) ask({ page: undefined });
  }, [isBeyond]);

  const sort = (wanted: string, isNumber: boolean): void => {
    // The largest numbers and the first names are what people look for.
    const turned = wanted === by ? !isReversed : isNumber;
    ask({ sort: wanted, reverse: turned ? "true" : undefined, page: undefined });
  };
  return (
    <section>
      <div class="tools">
        <Search what={what} hasExpressions />
        {typeof children === "function" ? children(live) : children}
      </div>
      {error !== undefined && !isBeyond && error.status !== 0 && <Failure error={error} />}
      {data === undefined ? (
        error === undefined && <p class="quiet loading">Loading…</p>
      ) : (
        <>
          <Table
            label={what}
            columns={columns}
            items={data.items}
            id={id}
            empty={
              name === "" ? (empty ?? `There are no ${what}.`) : `No matches among ${count(data.total_count)} ${what}.`
            }
            sorted={{ by, isReversed, sort }}
          />
          <Pager what={what} page={data} />
        </>
      )}
    </section>
  );
}

const TYPING_MS = 150;

/** Searches while the user types, once there is a short pause. */
export function Search({ what, hasExpressions = false }: { what: string; hasExpressions?: boolean }) {
  const { query } = here.value;
  const [text, setText] = useState(query.get("name") ?? "");
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => () => clearTimeout(timer.current), []);
  // A link may lead to the same list without a search. While the user types, the field is ahead of the URL.
  const asked = query.get("name") ?? "";
  useEffect(() => {
    if (document.activeElement !== field.current) setText(asked);
  }, [asked]);
  const isExpression = query.get("regex") === "true";
  return (
    <div class="search">
      <input
        type="search"
        ref={field}
        data-search
        aria-label={`Search ${what}`}
        aria-keyshortcuts="/"
        placeholder={`Search ${what} ( / )`}
        value={text}
        spellcheck={false}
        onInput={(event) => {
          const wanted = event.currentTarget.value;
          setText(wanted);
          clearTimeout(timer.current);
          timer.current = setTimeout(() => ask({ name: wanted, page: undefined, after: undefined }), TYPING_MS);
        }}
      />
      {hasExpressions && (
        <button
          type="button"
          class="toggle"
          aria-pressed={isExpression}
          title="Search with a regular expression"
          aria-label="Regular expression"
          onClick={() => ask({ regex: isExpression ? undefined : "true", page: undefined })}
        >
          .*
        </button>
      )}{" "}
    </div>
  );
}

function Pager({ what, page }: { what: string; page: PageOf<unknown> }) {
  const turn = (to: number): void => ask({ page: to === 1 ? undefined : String(to) });
  const isPart = page.filtered_count !== page.total_count;
  return (
    <nav class="pager" aria-label={`Pages of ${what}`}>
      <span class="quiet">
        {isPart && `${count(page.filtered_count)} of `}
        {plural(page.total_count, what.replace(/s$/, ""))}
      </span>
      {page.page_count > 1 && (
        <span>
          <button type="button" disabled={page.page <= 1} onClick={() => turn(page.page - 1)}>
            ‹ Previous
          </button>{" "}
          Page {count(page.page)} of {count(page.page_count)}{" "}
          <button type="button" disabled={page.page >= page.page_count} onClick={() => turn(page.page + 1)}>
            Next ›
          </button>
        </span>
      )}
    </nav>
  );
}
