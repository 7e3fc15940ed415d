/**
 * Makes the children of `current` equal to those of `next`, and changes only the nodes that differ. This
 * preserves focus, text selection, form input and scroll positions.
 *
 * Children with an `id` or `data-key` are matched by it, and the others by position. A custom element manages
 * its own children.
 */
export function patchChildren(current: Element, next: ParentNode): void {
  const nextChildren = [...next.childNodes];
  const nextKeys = new Set(nextChildren.map(getKey));
  for (const child of Array.from(current.children)) {
    const key = getKey(child);
    if (key !== null && !nextKeys.has(key)) child.remove();
  }
  let cursor = current.firstChild;
  for (const nextChild of nextChildren) {
    const match = findMatch(cursor, nextChild);
    if (match === null) {
      current.insertBefore(nextChild, cursor);
      continue;
    }
    // Moving an element would blur it, so remove the nodes before it instead.
    removeSiblings(cursor, match);
    patchNode(match, nextChild);
    cursor = match.nextSibling;
  }
  removeSiblings(cursor, null);
}

function getKey(node: Node): string | null {
  return node instanceof Element ? node.id || node.getAttribute("data-key") : null;
}

/** Returns the existing node that corresponds to `next`. Only a node with a key may come after `cursor`. */
function findMatch(cursor: ChildNode | null, next: Node): ChildNode | null {
  const key = getKey(next);
  for (let node = cursor; node !== null; node = key === null ? null : node.nextSibling)
    if (node.nodeName === next.nodeName && getKey(node) === key) return node;
  return null;
}

/** Removes `first` and its following siblings, up to but not including `end`. */
function removeSiblings(first: ChildNode | null, end: ChildNode | null): void {
  for (let node = first; node !== null && node !== end;) {
    const following: ChildNode | null = node.nextSibling;
    node.remove();
    node = following;
  }
}

function patchNode(current: Node, next: Node): void {
  if (!(current instanceof Element && next instanceof Element)) {
    if (current.nodeValue !== next.nodeValue) current.nodeValue = next.nodeValue;
    return;
  }
  // The user controls `open`, on a <details> element.
  for (const name of current.getAttributeNames())
    if (name !== "open" && !next.hasAttribute(name)) current.removeAttribute(name);
  for (const { name, value } of next.attributes)
    if (name !== "open" && current.getAttribute(name) !== value) current.setAttribute(name, value);
  if (!current.localName.includes("-")) patchChildren(current, next);
}
