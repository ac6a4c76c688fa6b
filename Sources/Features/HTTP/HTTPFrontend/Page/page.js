// Starts the page, and opens the view that the address names.
import { openBucket } from "./bucket.js";
import { watchCluster } from "./cluster.js";
import { watchConsumers } from "./consumers.js";
import { openCursor, openGroup } from "./group.js";
import { watchLogs } from "./logs.js";
import { openQueue } from "./queue.js";
import { watchQueues } from "./queues.js";
import { openRecords } from "./records.js";
import { enter } from "./router.js";
import { followTokenLink, isSignedIn, startSessions } from "./session.js";
import { openTopic } from "./topic.js";
import { openUsers } from "./users.js";
import { topicOf } from "./view.js";

const OVERVIEW_ROWS = 10;

function route() {
  const { view, log, topic, group, cursor, queue, key, tag } = Object.fromEntries(new URLSearchParams(location.search));
  if (group) return openGroup(group, enter("group", "consumers", `Group ${group}`));
  if (cursor) return openCursor(cursor, topicOf(topic || "default"), enter("cursor", "consumers", `Cursor ${cursor}`));
  if (queue) return openQueue(queue, enter("queue", "queues", `Queue ${queue}`));
  if (topic) return openTopic(topicOf(topic), enter("topic", "topics", topic));
  if (log) return openRecords(log, enter("records", "topics", log), key, tag);
  if (view === "topics") return watchLogs({ signal: enter(view, view, "Topics") });
  if (view === "consumers") return watchConsumers({ signal: enter(view, view, "Consumers") });
  if (view === "queues") return watchQueues({ signal: enter(view, view, "Queues") });
  if (view === "users") return openUsers(enter(view, view, "Users and rules"));
  if (view === "bucket") return openBucket(enter(view, view, "Bucket"));
  const signal = enter("overview", "overview", "Overview");
  watchQueues({ signal, size: OVERVIEW_ROWS });
  watchConsumers({ signal, size: OVERVIEW_ROWS });
  watchLogs({ signal, size: OVERVIEW_ROWS });
}

onpopstate = () => {
  if (!followTokenLink() && isSignedIn()) route();
};
startSessions((signal) => {
  watchCluster(signal);
  route();
});
