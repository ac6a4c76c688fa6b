// The view of users and stored rules, and the check of a right.
import { command } from "./command.js";
import { localTable } from "./lists.js";
import { call, poll, wholeList } from "./server.js";
import { subject as viewer } from "./session.js";
import { $, number, putAll, settle, timeText } from "./view.js";

const ACTIONS = "consume produce describe create delete configure truncate cursor group work transaction backup cluster.read cluster.admin access metrics";

const MAX_WARNINGS = 20;

function userRow({ name, rules = 0, passwordSetUnixNano, oldPasswordEndUnixNano, mechanisms = [] }) {
  const action = () => {
    $("check-subject").value = $("rules-prefix").value = `user:${name}`;
    $("rules-prefix").dispatchEvent(new Event("input"));
    $("rules-prefix").focus();
  };
  return [{ text: name, title: "Show its rules", action }, number(rules), timeText(passwordSetUnixNano), timeText(oldPasswordEndUnixNano), mechanisms.join(", ")];
}

const ruleRow = ({ subject, denies, action, object }) => [subject, denies ? { text: "denies", kind: "bad" } : "allows", action, object];

function showWarnings(all) {
  const rest = all.length > MAX_WARNINGS ? [`${number(all.length - MAX_WARNINGS)} more, which acl list shows`] : [];
  putAll($("rules-warnings"), [...all.slice(0, MAX_WARNINGS), ...rest].map((text) => ({ text: `Warning: ${text}.`, kind: "bad" })), () => "p");
}

export function openUsers(signal) {
  const watch = (name, method, key, verb, show, remark) => poll({ get: (signal) => wholeList(method, name, (item) => item[key], signal), every: 5000, signal }, ({ items, warnings }) => {
    show(items, remark);
    if (name === "rules") showWarnings(warnings);
    settle($(name));
  }, (error) => settle($(name), error, command(verb)));
  watch("users", "Users/ListUsers", "name", "user list", localTable("users", userRow, (user, text) => user.name.startsWith(text)));
  watch("rules", "Users/ListRules", "subject", "acl list", localTable("rules", ruleRow, (rule, text) => rule.subject.includes(text)), "; each server’s file has further ones");
}

putAll($("check-action"), ACTIONS.split(" "), () => "option");
$("check").onsubmit = async (event) => {
  event.preventDefault();
  const [subject, action, object] = ["subject", "action", "object"].map((name) => $(`check-${name}`).value.trim());
  const result = await call("Access/CheckAccess", { subject, action, object }).then(
    ({ allowed, rule }) => ({ text: rule ? `${allowed ? "Allowed" : "Denied"} by ${rule}` : "Denied: no rule allows it.", kind: allowed ? "good" : "bad" }),
    (error) => ({ text: `Not checked: ${error.message}.`, kind: "bad" }));
  putAll($("check-result"), [result, command("acl check", [subject || viewer, action, object])], (place) => (place ? "code" : "span"));
};
