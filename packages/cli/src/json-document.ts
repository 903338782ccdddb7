/** How much of the first and last line is inspected. */
const EDGE_BYTES = 200

/** Detects input that is one JSON document, which `produce` would not split into the records that the user expects. */
export class JsonDocument {
  private first: Buffer | null = null
  private last: Buffer | null = null

  add(line: Buffer): void {
    if (line.length < EDGE_BYTES && line.toString().trim() === '') return
    if (this.first === null) this.first = line
    else this.last = line
  }

  /** Null for other input. `hasSchema`: an array on one line is a value that the schema has checked. */
  advice({ hasSchema }: { readonly hasSchema: boolean }): string | null {
    const { first, last } = this
    if (first === null) return null
    const start = first.toString('utf8', 0, EDGE_BYTES).trim()
    if (start === '{' && last !== null && endOf(last) === '}')
      return 'The input is multi-line JSON, and each line became a record. Put each object on one line: jq -c . FILE'
    const isArray = /^\[\s*(?:$|[{["]|-?[\d.]+\s*,)/.test(start) && endOf(last ?? first) === ']'
    if (!isArray || (last === null ? hasSchema : endOf(first) === ']')) return null
    const taken = last === null ? 'it became a single record' : 'each of its lines became a record'
    return `The input is one JSON array, and ${taken}. For one record per element: jq -c '.[]' FILE`
  }
}

function endOf(line: Buffer): string {
  return line.subarray(-EDGE_BYTES).toString().trimEnd().slice(-1)
}
