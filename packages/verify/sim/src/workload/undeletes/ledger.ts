// Tracks what the applications wrote in an undelete scenario, and checks the topics at the end of the run.
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { COMPACTED_STEPS, type Row } from '../restores/ledger.ts'

/** A record that an application has begun to send. */
export interface Write {
  readonly topic: string
  readonly key: string
  readonly value: string | null
  outcome: 'unknown' | 'acknowledged' | 'aborted'
  /** All records of the same transaction, or just this record if it is not transactional. */
  readonly together: readonly Write[]
  /**
   * Whether the record may be lost: its topic was deleted without a final backup, and no earlier restore point is known
   * to contain it.
   */
  mayBeLost: boolean
  readonly isScheduled: boolean
  /** Whether groups may receive the record twice, because a producer or the scheduler can resend it after a loss. */
  mayRepeat: boolean
}

export class WriteLedger {
  readonly writes: Write[] = []

  /** Registers a write to each topic. Values are unique, except for tombstones. */
  begin(topics: readonly string[], { key = 'k', isTombstone = false, isScheduled = false } = {}): readonly Write[] {
    const together: Write[] = []
    for (const topic of topics) {
      const value = isTombstone ? null : `v${this.writes.length + together.length}`
      together.push({
        topic,
        key,
        value,
        outcome: 'unknown',
        together,
        isScheduled,
        mayBeLost: false,
        mayRepeat: false,
      })
    }
    this.writes.push(...together)
    return together
  }

  get acknowledged(): ReadonlySet<Write> {
    return new Set(this.writes.filter(({ outcome }) => outcome === 'acknowledged'))
  }

  /** Marks every record written to the topic so far as possibly lost, except for the records in `saved`. */
  writeOff(topic: string, saved: ReadonlySet<Write>): void {
    for (const write of this.writes.filter((candidate) => candidate.topic === topic)) {
      write.mayBeLost ||= !saved.has(write)
      // A scheduled record may be delivered again if it was still pending at the restore point.
      write.mayRepeat = write.mayBeLost || write.isScheduled
    }
  }

  check(rows: readonly Row[]): void {
    const found = Map.groupBy(rows, ({ topic, value }) => `${topic} ${value}`)
    const count = ({ topic, value }: Pick<Row, 'topic' | 'value'>): number =>
      found.get(`${topic} ${value}`)?.length ?? 0
    for (const write of this.writes.filter(({ topic }) => topic !== COMPACTED_STEPS)) {
      const { topic, value, outcome, together, mayBeLost } = write
      const text = (): string => `${topic} has ${value} ${count(write)} times, whose outcome is ${outcome}`
      const isDue = outcome === 'acknowledged' || together.some((other) => count(other) > 0)
      assertInvariant(count(write) > 0 || !isDue || mayBeLost, 'undelete-is-complete', text)
      assertInvariant(count(write) <= (outcome === 'aborted' ? 0 : 1), 'undelete-adds-nothing', text)
    }
    for (const { value } of rows.filter(({ topic }) => topic === 'plain' || topic === 'copies')) {
      const [copies, jobs] = ['copies', 'handled'].map((topic) => count({ topic, value }))
      const isHandled = jobs !== 0 || count({ topic: 'plain', value }) === 0
      const mayRepeat = this.writes.some((write) => write.value === value && write.mayRepeat)
      const isCopied = copies === 1 || (copies !== 0 && mayRepeat)
      assertInvariant(isCopied && isHandled, 'groups-continue', () => `${value} has ${copies} copies and ${jobs} jobs`)
    }
    this.checkTable(rows.filter(({ topic }) => topic === COMPACTED_STEPS))
  }

  /**
   * Checks the final value of each key in the compacted topic. It must come from one of these writes:
   * - The last acknowledged write that cannot have been lost, or any later write.
   * - Any write with an unknown outcome, because its request may have arrived late.
   */
  private checkTable(rows: readonly Row[]): void {
    const table = this.writes.filter(({ topic }) => topic === COMPACTED_STEPS)
    for (const [key, writes] of Map.groupBy(table, (write) => write.key)) {
      const safe = writes.findLastIndex(({ outcome, mayBeLost }) => outcome === 'acknowledged' && !mayBeLost)
      const allowed = writes.filter(({ outcome }, at) => at >= safe || outcome === 'unknown').map(({ value }) => value)
      const value = rows.findLast((row) => row.key === key)?.value ?? null
      const text = (): string => `the key ${key} has ${value}, not one of ${allowed.join()}`
      assertInvariant(safe < 0 || allowed.includes(value), 'undelete-is-complete', text)
    }
  }
}
