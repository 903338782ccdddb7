import type { SourceRecord } from '@millrace/connect'

type ChangedRow = Readonly<Record<string, unknown>> | null

export interface ChangeValue {
  readonly op: string
  readonly before: ChangedRow
  readonly after: ChangedRow
}

/** The value of the record of a change; null for a tombstone. */
export function valueOf(record: SourceRecord | undefined): ChangeValue | null {
  return (record?.value.value ?? null) as ChangeValue | null
}

/** The operation, and the row after it, or before a deletion. */
export function changeOf(record: SourceRecord): readonly [string, ChangedRow] {
  const value = valueOf(record)
  return value === null ? ['tombstone', null] : [value.op, value.after ?? value.before]
}

/** The ids of the changed rows. */
export function idsOf(records: readonly SourceRecord[]): readonly unknown[] {
  return records.map((record) => changeOf(record)[1]?.['id'])
}
