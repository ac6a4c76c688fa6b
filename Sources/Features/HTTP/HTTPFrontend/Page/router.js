// Moves between views. A view's address is a query, so it also works behind a proxy's prefix.
import { $, put, visible } from "./view.js";

let visit = new AbortController();

export function setTitle(text) {
  put($("title"), text);
  document.title = `${visible(text)} – distlog`;
}

/** Empties the page, and shows the sections of a view. Returns a signal that ends when the viewer leaves it. */
export function enter(view, menuItem, title) {
  visit.abort();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  for (const part of document.querySelectorAll(":is(main, dialog) :is(tbody, dl, [data-filled])")) part.replaceChildren();
  for (const section of document.querySelectorAll("section")) {
    section.hidden = !section.dataset.views.split(" ").includes(view);
    section.classList.remove("refused");
    section.classList.toggle("loading", !section.hidden && !!section.querySelector(".problem[data-filled]"));
  }
  for (const link of $("views").children) link.ariaCurrent = link.search === `?view=${menuItem}` ? "page" : null;
  document.body.dataset.view = view;
  setTitle(title);
  return (visit = new AbortController()).signal;
}

export function go(query) {
  history.pushState(null, "", `?${new URLSearchParams(query)}`);
  dispatchEvent(new PopStateEvent("popstate"));
  $("title").focus();
  scrollTo(0, 0);
}

addEventListener("click", (event) => {
  const link = event.target.closest("a");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  go(link.search);
});
