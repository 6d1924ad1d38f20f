// Jumps to the sections of the host page. They are buttons, because the URL's hash holds the route.

import type { VNode } from "preact";

export function SectionLinks({ titles }: { titles: string[] }): VNode {
  return (
    <nav class="section-links" aria-label="Sections">
      {titles.map((title) => (
        <button key={title} type="button" class="text-link" onClick={() => showSection(sectionId(title))}>
          {title}
        </button>
      ))}
    </nav>
  );
}

/** The id of a section's heading. */
export function sectionId(title: string): string {
  return `group-${title.toLowerCase()}`;
}

/** Moves the focus too, so that the keyboard continues from there. */
export function showSection(headingId: string): void {
  const heading = document.getElementById(headingId);
  if (!heading) return;
  heading.tabIndex = -1;
  heading.focus({ preventScroll: true });
  heading.scrollIntoView();
}
