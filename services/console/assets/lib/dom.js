// Makes elements. A string always becomes a text node or the value of an attribute, and never markup.

/** @typedef {Node | string | null | undefined | false} Child */
/** @typedef {Child | Child[]} Children */
/**
 * A function listens to the event of its name, and an object sets CSS properties. `false` and `undefined` set nothing.
 * @typedef {Record<string, string | number | boolean | undefined | Record<string, string | number> | ((event: any) => unknown)>} Attributes
 */

/** @param {Children[]} children */
function nodes(children) {
  return /** @type {(Node | string)[]} */ (children.flat().filter(Boolean));
}

/**
 * @template {HTMLElement | SVGElement} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Children[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') {
      element.addEventListener(name, value);
    } else if (typeof value === 'object') {
      Object.entries(value).forEach(([property, own]) => element.style.setProperty(property, String(own)));
    } else if (value !== false && value !== undefined) {
      element.setAttribute(name, value === true ? '' : String(value));
    }
  }
  element.append(...nodes(children));
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Children[]} children
 */
export function html(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/**
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Attributes} attributes
 * @param {Children[]} children
 */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/**
 * Replaces the children. The keyboard's focus stays on its element, or goes to the new one with the same `data-key`.
 * @param {Element} parent
 * @param {Children[]} children
 */
export function replace(parent, ...children) {
  const wanted = nodes(children);
  if (wanted.length === parent.childNodes.length && wanted.every((node, at) => node === parent.childNodes[at])) return;

  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  const key = focused?.getAttribute('data-key');
  parent.replaceChildren(...wanted);

  const heir = key ? parent.querySelector(`[data-key="${CSS.escape(key)}"]`) : focused;
  if (heir instanceof HTMLElement && heir.isConnected) heir.focus({ preventScroll: true });
}

/** Makes a function that says whether its argument differs from the last one, so that nothing is drawn twice. */
export function changes() {
  let last = '';
  return (/** @type {unknown} */ value) => {
    const earlier = last;
    last = JSON.stringify(value);
    return last !== earlier;
  };
}

/** A place whose content has a life of its own, which ends when other content comes or the page is left. */
export class Slot {
  element = html('div', { class: 'slot' });
  #life = new AbortController();

  /** @param {AbortSignal} signal */
  constructor(signal) {
    signal.addEventListener('abort', () => this.#life.abort());
  }

  /** @param {(signal: AbortSignal) => Children} make */
  show(make) {
    this.#life.abort();
    this.#life = new AbortController();
    replace(this.element, make(this.#life.signal));
  }
}
