/** So much of the first and the last line is looked at. */
const EDGE_BYTES = 200

/** Tells whether the lines of an input are one JSON document, of which `produce` makes other records than its user wants. */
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
      return 'The input is JSON that is spread over several lines, and each line was taken for a record. Put each object on one line: jq -c . FILE'
    const isArray = /^\[\s*(?:$|[{["]|-?[\d.]+\s*,)/.test(start) && endOf(last ?? first) === ']'
    if (!isArray || (last === null ? hasSchema : endOf(first) === ']')) return null
    const taken = last === null ? 'it was taken for one record' : 'each of its lines was taken for a record'
    return `The input is one JSON array, and ${taken}. For a record of each element: jq -c '.[]' FILE`
  }
}

function endOf(line: Buffer): string {
  return line.subarray(-EDGE_BYTES).toString().trimEnd().slice(-1)
}
