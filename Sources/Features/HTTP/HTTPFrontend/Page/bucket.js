// The view of the bucket.
import { command } from "./command.js";
import { call, poll } from "./server.js";
import { $, bytes, facts, number, plural, settle, timeText } from "./view.js";

function describeBucket(bucket) {
  const { state, disputed, kept = [], damaged = [], servers = [], silentServers = [] } = bucket;
  const point = (time, index, name) => [timeText(time), index && `up to entry ${number(+index)}`, name].filter(Boolean).join(", ");
  return [
    ["Address", bucket.url], ["State", { text: state + (disputed ? ", disputed" : ""), kind: /current|pending/.test(state) && !disputed ? "good" : "bad" }],
    ["Why", bucket.detail], ["What to do", bucket.advice],
    ["Restore point", point(bucket.restorePointUnixNano, bucket.restorePointIndex, bucket.restorePointName) || { text: "none", kind: "bad" }],
    ["Stored", !bucket.objects && bucket.uploadedIndex ? "unknown" : `${bytes(+bucket.bytes || 0)} in ${plural(+bucket.objects || 0, "object")}`],
    ["To upload", bytes(+bucket.backlogBytes || 0)], ["Objects checked", timeText(bucket.checkedUnixNano) || "not yet"],
    ...kept.map(({ unixNano, index, name }) => ["Kept restore point", point(unixNano, index, name)]),
    ...damaged.map(({ name, error }) => ["Damaged", { text: `${name}: ${error}`, kind: "bad" }]),
    ...servers.map(({ serverId, evictedIndex, evictedBytes = 0 }) => [`Evicted on ${serverId}`, evictedIndex ? bytes(+evictedBytes) : "nothing"]),
    ...silentServers.map((id) => [`Evicted on ${id}`, "unknown: it does not answer"]),
  ];
}

export function openBucket(signal) {
  poll({ get: (signal) => call("Cluster/GetStatus", {}, signal), every: 2000, signal }, ({ bucket }) => {
    const none = [["State", "This cluster has no bucket. With the setting bucket.url, servers keep a continuous backup in S3, and can move old records there."]];
    facts($("bucket-facts"), bucket ? describeBucket(bucket) : none);
    settle($("bucket-facts"));
  }, (error) => settle($("bucket-facts"), error, command("bucket status")));
}
