// Replaces the characters that would hide or reorder text by their codes, in every text node of the page.
import { options } from "./preact/preact.js";

// The joiners U+200C and U+200D stay, because emoji and several scripts need them.
const HIDDEN = /[^\P{Cc}\t\n\r]|[\p{Bidi_Control}\u00ad\u200b\u2028\u2029\u2060-\u2064\ufeff]/gu;
const BREAKS = /[\t\n\r]/g;
/** These hold names, in which a line break would pass for a space. */
const NAME_TAGS = ["a", "h1"];

/** @param {string} character */
function codeOf(character) {
  return `<U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`;
}

export function showHiddenCharacters() {
  options.vnode = (node) => {
    if (typeof node.nodeName !== "string") return;
    const isName = NAME_TAGS.includes(node.nodeName);
    node.children = node.children.map((child) => {
      if (typeof child !== "string") return child;
      const text = child.replace(HIDDEN, codeOf);
      return isName ? text.replace(BREAKS, codeOf) : text;
    });
  };
}
