import type { RecordView } from '../record-view.ts'

/** Whether a condition is true of a record; null if it is unknown, as in SQL. Only records for which it is true match. */
export type Verdict = boolean | null
export type Condition = (record: RecordView) => Verdict

export function inverse(condition: Condition): Condition {
  return (record) => {
    const verdict = condition(record)
    return verdict === null ? null : !verdict
  }
}

/** `or`: one condition that is true decides, whatever is not known of the others. */
export function anyOf(conditions: readonly Condition[]): Condition {
  return (record) => {
    let result: Verdict = false
    for (const condition of conditions) {
      const verdict = condition(record)
      if (verdict === true) return true
      if (verdict === null) result = null
    }
    return result
  }
}

/** `and`: one condition that is false decides. */
export function allOf(conditions: readonly Condition[]): Condition {
  return inverse(anyOf(conditions.map(inverse)))
}
