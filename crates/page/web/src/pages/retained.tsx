/** Retained MQTT messages: a list for a filter with wildcards, and the message itself for a topic. */

import { request } from "../core/client";
import { bytes, plural } from "../core/format";
import { useLive } from "../core/live";
import type { CursorPage, RetainedMessage } from "../core/mqtt";
import { go, here } from "../core/router";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action, Form } from "../ui/action";
import { CursorPager } from "../ui/cursor";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Table } from "../ui/table";
import { InVhost } from "../ui/vhosts";
import { MessageCard } from "./messages";

const PREVIEW_BYTES = 60;

export function Retained() {
  const filter = here.value.query.get("filter") ?? "#";
  // The key keeps the matches of one filter from being shown beside the button that deletes those of another.
  return (
    <>
      <h1>Retained messages</h1>
      <InVhost>{(vhost) => <Matches key={filter} vhost={vhost} filter={filter} />}</InVhost>
    </>
  );
}

function Matches({ vhost, filter }: { vhost: string; filter: string }) {
  const hasWildcard = /[+#]/.test(filter);
  const retained = path`quorate/mqtt/${vhost}/retained`;
  const query = {
    filter,
    after: here.value.query.get("after") ?? "",
    limit: 50,
    truncate: hasWildcard ? PREVIEW_BYTES : undefined,
  };
  // Not polled, because the node reads the payloads from its disk.
  const live = useLive<CursorPage<RetainedMessage>>(retained, query, Infinity);
  const first = live.data?.items[0];
  return (
    <section>
      <div class="tools">
        <form
          class="search"
          onSubmit={(event) => {
            event.preventDefault();
            const wanted = new Form(new FormData(event.currentTarget)).text("filter");
            if (wanted === filter) live.reload();
            else go(["retained"], { vhost, filter: wanted });
          }}
        >
          <input
            type="search"
            name="filter"
            data-search
            aria-label="Topic filter"
            placeholder="Topic filter, such as devices/+/status"
            defaultValue={filter}
            spellcheck={false}
          />
          <button type="submit">Show</button>
        </form>
        {(administrates() || !hasWildcard) && (
          <Action
            label={hasWildcard ? "Delete all matches…" : "Delete…"}
            title={hasWildcard ? "Delete all retained messages that match?" : "Delete this retained message?"}
            kind="danger"
            typed={filter}
            disabled={first === undefined}
            run={async () => {
              const { deleted } = await request<{ deleted: number }>(retained, { method: "DELETE", query: { filter } });
              return `${plural(deleted, "retained message")} deleted.`;
            }}
            done={live.reload}
          >
            <p>{hasWildcard && "This includes the matches on other pages. "}Subscribers are not notified.</p>
          </Action>
        )}
      </div>
      <Loaded of={live} what="This virtual host">
        {({ items, next }) =>
          hasWildcard || first === undefined ? (
            <>
              <Table
                label="Retained messages"
                columns={columns(vhost)}
                items={items}
                id={(message) => message.topic}
                empty="No retained message matches this filter."
              />
              <CursorPager what="retained messages" next={next} />
            </>
          ) : (
            <ol class="messages">
              <MessageCard message={first} number={1} vhost={vhost} queue={first.topic} />
            </ol>
          )
        }
      </Loaded>
    </section>
  );
}

function columns(vhost: string): Column<RetainedMessage>[] {
  return [
    {
      title: "Topic",
      cell: ({ topic }) => (
        <Link to={["retained"]} query={{ vhost, filter: topic }}>
          <Name name={topic} />
        </Link>
      ),
    },
    { title: "Payload", cell: (message) => <Name name={preview(message)} empty="(binary)" /> },
    { title: "QoS", isNumber: true, cell: (message) => message.qos },
    { title: "Size", isNumber: true, cell: (message) => bytes(message.payload_bytes) },
  ];
}

function preview({ payload, payload_bytes, payload_encoding }: RetainedMessage): string {
  if (payload_encoding === "base64") return "";
  return payload_bytes > PREVIEW_BYTES ? `${payload}…` : payload;
}
