import type { Data } from '../record.ts'
import type { KeyWatch } from '../verifier.ts'
import type { Comparison } from './comparison.ts'
import { overallResult, type TableReport } from './report.ts'
import type { Session } from './session.ts'
import type { FollowedTable, SourceSides } from './source-sides.ts'

/**
 * The maximum number and total size of the keys to reread individually. Above either limit, the whole table is reread
 * instead. The keys are sent in signals, and pending signals are stored in the source offset, which must fit in one
 * record.
 */
const MAX_LOCATORS = 2_000
const MAX_LOCATOR_BYTES = 128 << 10
/** The maximum number of keys removed in one attempt. */
const MAX_REMOVALS = 100_000

interface Work {
  /** The locators of the rows to reread, or null for the whole table. */
  locators: string[] | null
  bytes: number
  readonly surplus: Set<string>
  /** Whether more surplus keys remain for the next attempt. */
  hasMore: boolean
}

/**
 * Repairs a source connector's topics by sending signals to its task. The task writes the corrections itself, in the
 * order of the database log, so a repair never overwrites a newer change.
 */
export class Repair {
  readonly advice = new Set<string>()
  private readonly session: Session
  private readonly sides: SourceSides
  private readonly comparison: Comparison

  constructor(session: Session, sides: SourceSides, comparison: Comparison) {
    this.session = session
    this.sides = sides
    this.comparison = comparison
  }

  /**
   * Repairs the keys that did not match in the last comparison round, and waits for the resulting records. Resolves
   * with whether any signal was sent.
   */
  async attempt(): Promise<boolean> {
    const works = await this.collect()
    if (works.size === 0 || !(await this.isDelivered())) return false
    for (const [name, { locators, surplus, hasMore }] of works) {
      const table = this.sides.followed.get(name) as FollowedTable
      this.session.step(`repairing ${name}`)
      if (surplus.size > 0) await this.remove(table, works)
      // Reread rows only after all surplus rows (those that exist only in the topic) are deleted. A surplus row may
      // have the same unique value as a reread row, and a sink would then permanently reject the reread row.
      if (surplus.size === 0 && !hasMore && locators?.length !== 0) await table.open.reread(locators)
      if (!(await this.isDelivered())) break
    }
    return true
  }

  /** Tells the task which topics equal their tables. */
  async confirm(reports: readonly TableReport[]): Promise<void> {
    for (const report of reports)
      if (overallResult([report]) === 'equal') await this.sides.followed.get(report.table)?.open.confirm?.()
  }

  private async collect(): Promise<ReadonlyMap<string, Work>> {
    const works = new Map<string, Work>()
    let removals = 0
    for await (const suspects of this.comparison.suspects())
      for (const { table, key, place, isOnlyInTopic } of suspects) {
        if (place === null && !isOnlyInTopic) continue
        const work = works.get(table) ?? { locators: [], bytes: 0, surplus: new Set(), hasMore: false }
        works.set(table, work)
        if (place === null && removals++ >= MAX_REMOVALS) work.hasMore = true
        else if (place === null) work.surplus.add(key)
        else if (work.locators !== null) {
          work.bytes += Buffer.byteLength(place)
          if (work.locators.push(place) > MAX_LOCATORS || work.bytes > MAX_LOCATOR_BYTES) work.locators = null
        }
      }
    return works
  }

  /**
   * Deletes the surplus keys from a topic: those that had no row in the table.
   *
   * A key must not be deleted if its row was inserted after the comparison. To detect such inserts, this method first
   * tells the task to watch for changed keys. It then waits for the task to catch up, and reads the topic to find the
   * inserts from before the watch began.
   *
   * A key stays in `surplus` if the request to delete it is lost, for example in a task restart.
   */
  private async remove({ name, open, format }: FollowedTable, works: ReadonlyMap<string, Work>): Promise<void> {
    const watch: KeyWatch = await open.watch()
    try {
      if (!(await this.dropChanged(works))) return
      const keys: Data[] = []
      for (const key of works.get(name)?.surplus ?? []) {
        const found = await format.toSourceKey(key, open)
        if (found !== null) keys.push(found)
        else {
          works.get(name)?.surplus.delete(key)
          this.advice.add(`Some keys of ${name} do not fit its current key. Write tombstones for them.`)
        }
      }
      await watch.remove(keys)
    } finally {
      if (!this.session.signal.aborted) await watch.end()
    }
    await this.dropChanged(works)
  }

  /**
   * Waits for the task to catch up, then removes from `surplus` every key that has received a new record. Resolves with
   * false if the task did not catch up.
   */
  private async dropChanged(works: ReadonlyMap<string, Work>): Promise<boolean> {
    if (!(await this.isDelivered())) return false
    await this.comparison.follow((table, key) => {
      if (key === null) works.get(table)?.surplus.clear()
      else works.get(table)?.surplus.delete(key)
    })
    return true
  }

  private async isDelivered(): Promise<boolean> {
    const reason = await this.sides.topicsCaughtUp()
    if (reason !== null) this.advice.add(`The repair is not complete, because ${reason}. Run it again later.`)
    return reason === null
  }
}
