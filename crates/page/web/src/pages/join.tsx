/** How to add a node. No request makes one join: it is started so that it finds the others. */

import { useEffect, useState } from "preact/hooks";
import { parse } from "smol-toml";
import { type RequestError, send } from "../core/client";
import type { Cluster } from "../core/documents";
import { joinCommand, type Settings, usesSecret } from "../core/join";
import { poll } from "../core/live";
import { Name } from "../ui/name";
import { Loaded } from "../ui/notice";

export function Join({ cluster }: { cluster: Cluster }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Add a node</summary>
      {isOpen && <Steps cluster={cluster} />}
    </details>
  );
}

function Steps({ cluster }: { cluster: Cluster }) {
  const [{ data, error }, setOutcome] = useState<{ data?: Settings; error?: RequestError }>({});
  useEffect(() => {
    const read = async (signal: AbortSignal) =>
      parse(await (await send("config/effective", { signal })).text()) as Settings;
    return poll(read, setOutcome, Infinity);
  }, []);
  return (
    <Loaded of={{ data, error }}>
      {(settings) =>
        settings.kubernetes?.stateful_set ? (
          <p>
            This cluster runs on Kubernetes. Raise <code>replicas</code> in the chart’s values and upgrade the release.
            The new pods join automatically.
          </p>
        ) : (
          <div class="card">
            <p>
              Run this on the new machine, with an empty data directory. Replace the words in capitals, and copy the
              files that it names. The node joins and receives replicas automatically.
            </p>
            {usesSecret(settings) && (
              <p>
                The node needs the cluster secret. Run <code>quorate ctl cluster secret</code> on a member, and save its
                output on the new machine as <code>/etc/quorate/cluster-secret</code>, readable only by the node’s user.
              </p>
            )}
            {Boolean(settings.tls?.certificate) || Boolean(settings.peer_tls?.certificate) ? (
              <p>
                The node needs its own certificate from the cluster’s CA, for example from{" "}
                <code>quorate certs node NAME ADDRESS</code>.
              </p>
            ) : null}
            <pre tabIndex={0} aria-label="Command">
              {joinCommand(cluster, settings)}
            </pre>
            <p class="quiet">
              Based on the settings of <Name name={cluster.node} />. Copy its limits and other settings as needed.
            </p>
          </div>
        )
      }
    </Loaded>
  );
}
