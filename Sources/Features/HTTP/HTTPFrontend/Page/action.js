// The dialog of every change: its fields, its command, a preview, and the question. No address opens it.
import { command, toClipboard } from "./command.js";
import { go } from "./router.js";
import { call, refreshAll, refusal } from "./server.js";
import { subject } from "./session.js";
import { $, make, put, putAll } from "./view.js";

/** Identifies the open dialog with its present input. A preview for anything else is dropped. */
let turn = 0;
/** Whether the problem shown is one that no other input solves. */
let isDenied = false;

function field({ name, label, hint, choices, rows, ...properties }) {
  const input = choices ? make("select") : rows ? make("textarea", { rows }) : make("input", { autocomplete: "off" });
  if (choices) input.append(...choices.map(([value, text]) => make("option", { value, text })));
  Object.assign(input, { name, spellcheck: false, autocapitalize: "off" }, properties);
  const whole = make("label");
  whole.append(label, input, ...(hint ? [make("small", { textContent: hint })] : []));
  return whole;
}

/** Throws if methods are off, or the viewer lacks one of these [action, object]. The method itself decides all other cases. */
export async function requireRights(needs) {
  for (const [action, object] of needs) {
    const { allowed, rule } = await call("Access/CheckAccess", { action, object })
      .catch((error) => (error.reason === "METHODS_OFF" ? Promise.reject(error) : { allowed: true }));
    if (allowed) continue;
    const advice = rule ? `, by the rule ${rule}` : ". An administrator can grant it";
    const grant = !rule && subject ? command("acl grant", [subject], { action, on: object }) : "";
    throw Object.assign(refusal(`${subject || "this viewer"} lacks the action “${action}” on ${object}${advice}`), { grant });
  }
}

function showProblem(...parts) {
  putAll($("action-problem"), parts.filter(Boolean), (place) => (place ? "code" : "span"));
  isDenied = false;
}

function showObstacle(error) {
  showProblem(`Not possible: ${error.message}.`, error.grant);
  isDenied = "grant" in error || error.status === 403;
}

/** A disabled button would lose the keyboard's focus. */
function setButton(text, kind = "primary") {
  put($("action-run"), { text, kind });
  $("action-run").ariaDisabled = kind === "busy";
}

/** Returns a function for work in steps, which shows its progress. Once the dialog is closed, it throws, and so stops the work. */
const reporter = (isCurrent) => (text) => {
  if (!isCurrent()) throw refusal("the dialog was closed");
  put($("action-preview"), text);
};

/** Runs a plan once. The outcome is reported even if the dialog was closed meanwhile. Returns whether it has succeeded. */
async function carryOut(plan, previewed, isCurrent) {
  $("action-fields").inert = true;
  try {
    const text = await plan.run(previewed, reporter(isCurrent));
    if (isCurrent() && plan.opens) go(plan.opens);
    if (isCurrent()) for (const dialog of ["action", "record"]) $(dialog).close();
    put($("done"), { text, kind: "good" });
    return true;
  } catch (error) {
    const isKnown = error.isRefusal && error.reason !== "OUTCOME_UNKNOWN";
    const failure = isKnown ? `Not done: ${error.message}.` : `This may or may not be done: ${error.message}. Look before you repeat it.`;
    const text = error.done ? `Stopped: ${error.message}. ${error.done}` : failure;
    if (isCurrent()) showProblem(text);
    else put($("done"), { text, kind: "problem" });
    return false;
  } finally {
    $("action-fields").inert = false;
    refreshAll();
  }
}

/**
 * Opens the dialog. `plan` gets the values of the fields, and throws if they are invalid. It returns:
 * - command: the same for a shell.
 * - preview: optional. Gets a `reporter`. Resolves to {text, isLoss}, which the viewer has to confirm.
 * - run: gets that preview and a `reporter`, makes the change, and resolves to a sentence. Its error's `done` says what it has changed.
 * - opens: optional. The view to show afterwards.
 */
export function act({ title, about, verb, needs = [], fields = [], plan }) {
  const values = () => Object.fromEntries(new FormData($("action-form")));
  let previewed = null;
  const mark = (own = turn) => () => own === turn && $("action").open;

  function update() {
    [turn, previewed] = [turn + 1, null];
    put($("action-preview"), "");
    put($("action-copy"), "Copy");
    fields.forEach(({ when }, place) => ($("action-fields").children[place].hidden = !!when && !when(values())));
    try {
      const planned = plan(values());
      put($("action-command"), planned.command);
      setButton(planned.preview ? "Preview" : verb);
    } catch (error) {
      put($("action-command"), { text: `# ${error.message}`, kind: "soft" });
      setButton(verb);
    }
  }

  async function advance() {
    const isCurrent = mark();
    showProblem();
    setButton("Wait…", "busy");
    try {
      const planned = plan(values());
      if (!previewed) await requireRights(needs);
      const preview = previewed ? null : await planned.preview?.(reporter(isCurrent));
      if (!isCurrent()) return;
      if (!preview) {
        if (!(await carryOut(planned, previewed, isCurrent)) && isCurrent()) update();
        return;
      }
      previewed = preview;
      put($("action-preview"), { text: preview.text, kind: preview.isLoss ? "problem" : "" });
      setButton(verb, preview.isLoss ? "danger" : "primary");
      // A second Enter must not confirm a loss that nobody has read.
      $(preview.isLoss ? "action-cancel" : "action-run").focus();
    } catch (error) {
      if (!isCurrent()) return;
      update();
      showObstacle(error);
    }
  }

  put($("action-title"), title);
  put($("action-about"), { text: about, kind: "soft" });
  put($("done"), "");
  $("action-fields").replaceChildren(...fields.map(({ when, ...rest }) => field(rest)));
  $("action-fields").inert = false;
  $("action-form").oninput = update;
  $("action-form").onsubmit = (event) => {
    event.preventDefault();
    if ($("action-run").ariaDisabled !== "true") advance();
  };
  showProblem();
  update();
  $("action").showModal();
  if (!fields.length) $("action-cancel").focus();
  if (!fields.length && plan({}).preview) advance();
  else requireRights(needs).catch((error) => $("action-form").oninput === update && showObstacle(error));
}

$("action-fields").oninput = () => isDenied || showProblem();
// The second half of a double click must not confirm the preview of the first.
$("action-run").onclick = (event) => event.detail < 2;
$("action-cancel").onclick = () => $("action").close();
$("action-copy").onclick = async () => {
  if (await toClipboard($("action-command").textContent)) put($("action-copy"), "Copied");
  else getSelection().selectAllChildren($("action-command"));
};
