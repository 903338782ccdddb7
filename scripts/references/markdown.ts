// The pieces of Markdown that the generated references share.

export const GENERATED_NOTICE = '<!-- Generated from the code. To update it, run: node scripts/docs.ts --write -->'

/** Replaces the text between a page's "generated" notice and its end marker. */
export function withGenerated(text: string, generated: string): string {
  const start = text.indexOf(GENERATED_NOTICE) + GENERATED_NOTICE.length
  return `${text.slice(0, start)}\n\n${generated}\n\n${text.slice(text.indexOf('<!-- End of generated text -->'))}`
}

export function code(text: string): string {
  return `\`${text}\``
}

/** Formats help text as a Markdown sentence, with flags as code and special characters escaped. */
export function sentence(text: string): string {
  const escaped = text
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/[\\*<[]|\b_|(?<=\b_)_/g, '\\$&')
    .replaceAll(/(?<=^|[ (])--[a-z][a-z-]*/g, code)
    // Capitalize the first word, unless it is a name such as `host:port` or `log.dirs`.
    .replace(/^[a-z](?=[a-z-]*(?:[,;:]? |$))/, (letter) => letter.toUpperCase())
  return /(^|[.…?])$/.test(escaped) ? escaped : `${escaped}.`
}

/** Formats a Markdown table, or returns '' if there are no rows. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return rows.length === 0 ? '' : [line(titles), `|${'---|'.repeat(titles.length)}`, ...rows.map(line)].join('\n')
}

export function page(blocks: readonly string[]): string {
  return `${blocks.filter((block) => block !== '').join('\n\n')}\n`
}
