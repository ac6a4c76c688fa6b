// Tables with pages and a filter.
import { poll } from "./server.js";
import { $, fill, make, number, plural, put, range, settle } from "./view.js";

const ROWS = 50;

function addPager(name) {
  const controls = make("span", { id: `${name}-pager`, className: "pager", hidden: true });
  const part = (tag, suffix, label, properties) => make(tag, { id: `${name}-${suffix}`, ariaLabel: `${label} of ${name}`, ...properties });
  controls.append(
    part("button", "previous", "Previous page", { textContent: "‹" }), " ", part("input", "page", "Page", { type: "number", min: 1 }), " ",
    part("button", "next", "Next page", { textContent: "›" }));
  $(`${name}-note`).after(controls);
}

/** The controls of the table `name`. They call `onTurn` when the viewer wants other rows. */
function pager(name, size, onTurn) {
  const part = (suffix) => $(`${name}-${suffix}`);
  let [page, pages] = [1, 1];
  if (!part("pager")) addPager(name);
  function turnTo(wanted) {
    part("page").value = page = Math.max(1, Math.min(pages, Math.floor(wanted)));
    onTurn();
  }
  if (part("prefix")) Object.assign(part("prefix"), { value: "", oninput: () => turnTo(1) });
  Object.assign(part("page"), { value: 1, onchange: () => turnTo(+part("page").value) });
  part("previous").onclick = () => turnTo(page - 1);
  part("next").onclick = () => turnTo(page + 1);
  return {
    turnTo,
    wanted: () => ({ prefix: part("prefix")?.value.trim() ?? "", skip: (page - 1) * size, limit: size }),
    show(rows, total, remark = "") {
      pages = Math.max(1, Math.ceil(total / size));
      if (page > pages) return turnTo(pages);
      const first = (page - 1) * size + 1;
      put(part("note"), (pages > 1 ? `${range(first, first + rows.length)} of ${number(total)}` : plural(total, $(name).dataset.item)) + remark);
      [part("previous").disabled, part("next").disabled, part("pager").hidden] = [page === 1, page === pages, pages === 1];
      fill($(name), rows);
    },
  };
}

/** Keeps a table filled from /v1/`route`, which sorts and cuts the list. Returns a function that turns to a page. */
export function pagedTable(name, { route = name, query, size = ROWS, signal, command }, rowsOf, remark = () => "") {
  const controls = pager(name, size, () => refresh());
  const get = () => `/v1/${route}?${new URLSearchParams({ ...controls.wanted(), ...query, partitions: "all" })}`;
  const refresh = poll({ get, signal }, (response) => {
    controls.show(rowsOf(response[route]), response.total, remark(response));
    settle($(name));
  }, (error) => {
    if (error.isRefusal) fill($(name), []);
    settle($(name), error, command);
  });
  return controls.turnTo;
}

/** The same for a list that the browser has whole. Returns a function that sets its items. */
export function localTable(name, rowOf, matches = () => true, size = ROWS) {
  let [items, remark] = [[], ""];
  const controls = pager(name, size, draw);
  function draw() {
    const { prefix, skip, limit } = controls.wanted();
    const found = items.filter((item) => matches(item, prefix));
    controls.show(found.slice(skip, skip + limit).map(rowOf), found.length, remark);
  }
  return (...given) => {
    [items, remark] = given;
    draw();
  };
}
