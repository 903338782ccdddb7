import type { SourceRecord } from '@millrace/connect'

type ChangedRow = Readonly<Record<string, unknown>> | null

export interface ChangeValue {
  readonly op: string
  readonly before: ChangedRow
  readonly after: ChangedRow
}

/** Returns the value of a change record, or null for a tombstone. */
export function valueOf(record: SourceRecord | undefined): ChangeValue | null {
  return (record?.value.value ?? null) as ChangeValue | null
}

/** Returns a record's operation and row: the before image for a delete, otherwise the after image. */
export function changeOf(record: SourceRecord): readonly [string, ChangedRow] {
  const value = valueOf(record)
  return value === null ? ['tombstone', null] : [value.op, value.after ?? value.before]
}

export function idsOf(records: readonly SourceRecord[]): readonly unknown[] {
  return records.map((record) => changeOf(record)[1]?.['id'])
}
