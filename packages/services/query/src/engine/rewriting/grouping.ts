import type { Call } from './calls.ts'
import type { Term } from './terms.ts'

const AGGREGATE = /^(?:count|sum|total|avg|group_concat|string_agg|jsonb?_group_\w+)$/
const CONSTANT = /^(?:true|false|current_(?:date|time|timestamp))$/

/**
 * Finds the columns of one `select` that are neither grouped nor aggregated. PostgreSQL rejects such columns, whereas
 * SQLite silently takes their values from one row of each group.
 */
export class Grouping {
  /**
   * The column references, in statement order. An entry is set to null if it need not be grouped, for example inside an
   * aggregate.
   */
  private readonly uses: (string | null)[] = []
  /** The expressions that refer to columns. `start` and `end` give the range of each expression's entries in `uses`. */
  private readonly expressions: { readonly term: Term; readonly start: number; readonly end: number }[] = []
  private readonly keys = new Set<string>()
  private hasAggregate = false

  /** The next index in `uses`. Read it before parsing an expression, and pass it as `start` afterwards. */
  get position(): number {
    return this.uses.length
  }

  get givesOneRow(): boolean {
    return this.hasAggregate && this.keys.size === 0
  }

  addColumn(name: string): void {
    if (!CONSTANT.test(name)) this.uses.push(name)
  }

  addExpression(term: Term, start: number): void {
    if (start < this.position) this.expressions.push({ term, start, end: this.position })
  }

  /** Records a function call that has no `over` clause. */
  addCall({ name, values }: Call, start: number): void {
    if (!AGGREGATE.test(name) && !(/^(?:min|max)$/.test(name) && values.length === 1)) return
    this.hasAggregate = true
    this.ignoreSince(start)
  }

  addKey(term: Term): void {
    this.keys.add(normalize(term))
  }

  ignoreSince(start: number): void {
    this.uses.fill(null, start)
  }

  /** Reads a clause that is evaluated before the rows are grouped. */
  ignoring<T>(read: () => T): T {
    const start = this.position
    const result = read()
    this.ignoreSince(start)
    return result
  }

  ungrouped(): readonly string[] {
    if (!this.hasAggregate && this.keys.size === 0) return []
    const uses = [...this.uses]
    for (const { term, start, end } of this.expressions) if (this.keys.has(normalize(term))) uses.fill(null, start, end)
    return uses.filter((name) => name !== null)
  }
}

/** Normalizes an expression, so that spellings such as `o.key`, `(KEY)` and `"key"` compare equal. */
export function normalize({ sql }: Term): string {
  return sql.replaceAll(
    /('[^']*')|(?:"[^"]*"|[a-z_]\w*)\.|["()]|(\w+)/gi,
    (_, text?: string, word?: string) => text ?? word?.toLowerCase() ?? '',
  )
}
