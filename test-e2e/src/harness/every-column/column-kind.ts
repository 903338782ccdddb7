/** A column of the table that has every kind. */
export interface ColumnKind {
  readonly name: string
  /** The name that it gets before it is read. */
  readonly renamed?: string
  /** The type, and whatever stands behind it. */
  readonly sql: string
  /** SQL for its values in two rows. Missing: the database makes them. */
  readonly values?: readonly [string, string]
  /** The database numbers the rows, so that no two have the same value. */
  readonly isNumbered?: true
  /** Records do not have it: the database only computes it for queries. */
  readonly isUnread?: true
  /** SQL for the value as a table has it that the sink creates. Null: it has JSON there. */
  readonly created?: string | null
}

export function nameOf({ name, renamed }: ColumnKind): string {
  return renamed ?? name
}
