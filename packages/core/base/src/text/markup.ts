/** HTML that is already escaped. */
export class Markup {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** A value that can be interpolated into HTML. Null and `false` render as nothing, which allows conditional parts. */
export type MarkupPart = Markup | string | number | null | false | readonly MarkupPart[]

/** A template tag for HTML. Interpolated values are escaped, unless they are already `Markup`. */
export function html(strings: TemplateStringsArray, ...parts: readonly MarkupPart[]): Markup {
  let text = strings[0] ?? ''
  for (const [at, part] of parts.entries()) text += renderPart(part) + (strings[at + 1] ?? '')
  return new Markup(text)
}

function renderPart(part: MarkupPart): string {
  if (part === null || part === false) return ''
  if (part instanceof Markup) return part.text
  return typeof part === 'object' ? part.map(renderPart).join('') : escapeHtml(String(part))
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
}

function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (character) => ENTITIES[character] as string)
}

/** Serializes data as JSON for a script element, escaped so that it cannot close the element. */
export function scriptData(data: unknown): Markup {
  return new Markup(JSON.stringify(data).replaceAll('<', String.raw`\u003c`))
}
