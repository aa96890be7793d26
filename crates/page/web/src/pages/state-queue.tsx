/** The queue `amq.state`, which holds MQTT's state and takes neither publishers nor consumers. */

import { request } from "../core/client";
import type { Queue } from "../core/documents";
import { bytes, count } from "../core/format";
import { go } from "../core/router";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Facts } from "../ui/facts";
import { Link } from "../ui/name";
import { Notice } from "../ui/notice";
import { ChangeGroup } from "./moves";

export function StateQueue({ queue, reload }: { queue: Queue; reload: () => void }) {
  const { vhost, name } = queue;
  return (
    <>
      <Notice>
        This queue holds the{" "}
        <Link to={["mqtt"]} query={{ vhost }}>
          MQTT sessions
        </Link>
        , wills and{" "}
        <Link to={["retained"]} query={{ vhost }}>
          retained messages
        </Link>{" "}
        of its virtual host. It is in use even when its counts are zero.
      </Notice>
      <div class="tools">
        {administrates() && <ChangeGroup queue={queue} done={reload} />}
        <Action
          label="Delete…"
          title="Delete the MQTT state of this virtual host?"
          kind="danger"
          typed={name}
          run={async () => {
            await request(path`queues/${vhost}/${name}`, { method: "DELETE" });
            return `Queue ${name} deleted.`;
          }}
          done={() => go(["queues"])}
        >
          <Notice kind="warning">
            All MQTT clients will be disconnected. All retained messages, all wills and the state of every session,
            connected or offline, will be deleted.
          </Notice>
        </Action>
      </div>
      <Facts
        of={[
          ["Connected clients", count(queue.consumers)],
          ["Retained messages", count(queue.messages_ready)],
          ["Their size", bytes(queue.message_bytes)],
        ]}
      />
    </>
  );
}
