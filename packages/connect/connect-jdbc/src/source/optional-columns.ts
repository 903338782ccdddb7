import type { SourceMap } from '@millrace/connect'

export const OPTIONAL_COLUMNS = 'optional_columns'

/**
 * The NOT NULL columns that have returned a null, as those of an outer join or a foreign table can. Their fields are
 * required until then, because Avro encodes an optional field differently, also in keys. Afterwards they stay optional,
 * because a schema registry rejects a narrower schema.
 */
export class OptionalColumns {
  /** The columns in offset format. */
  offset: SourceMap = {}
  private readonly names = new Set<string>()

  constructor(offset: SourceMap | null) {
    const names: unknown = JSON.parse(String(offset?.[OPTIONAL_COLUMNS] ?? '[]'))
    for (const name of names as readonly string[]) this.add(name)
  }

  has(name: string): boolean {
    return this.names.has(name)
  }

  add(name: string): void {
    if (!this.has(name)) this.offset = { [OPTIONAL_COLUMNS]: JSON.stringify([...this.names.add(name)]) }
  }
}
