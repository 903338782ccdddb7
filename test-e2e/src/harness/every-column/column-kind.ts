/** One column of the test table that covers every column type. */
export interface ColumnKind {
  readonly name: string
  /** The name to which the column is renamed before it is read. */
  readonly renamed?: string
  /** The SQL type and any modifiers. */
  readonly sql: string
  /** SQL for the column's values in two rows. Omitted if the database generates them. */
  readonly values?: readonly [string, string]
  /** Set if the database numbers the column automatically, so that each row has a different value. */
  readonly isNumbered?: true
  /** Set for a virtual column, which is computed only in queries and does not appear in records. */
  readonly isUnread?: true
  /**
   * SQL for the value expected in this column when the sink creates the target table itself. Null if the sink stores
   * the value as JSON.
   */
  readonly created?: string | null
}

export function nameOf({ name, renamed }: ColumnKind): string {
  return renamed ?? name
}
