import type { Data } from '../record.ts'
import type { KeyWatch } from '../verifier.ts'
import type { Comparison } from './comparison.ts'
import type { Session } from './session.ts'
import type { FollowedTable, SourceSides } from './source-sides.ts'

/**
 * Limits on the keys to reread, above which the whole table is reread instead. Pending signals are stored in every
 * offset, and an offset must fit in one record.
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
 * Repairs a source's topics by sending signals to its task. Only the task writes, in database log order, so a repair
 * never undoes a newer change.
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
   * Repairs the suspects of the last round, and waits for the resulting records. Resolves with whether any signal was
   * sent.
   */
  async attempt(): Promise<boolean> {
    const works = await this.collect()
    if (works.size === 0 || !(await this.isDelivered())) return false
    for (const [name, { locators, surplus, hasMore }] of works) {
      const table = this.sides.followed.get(name) as FollowedTable
      this.session.step(`repairing ${name}`)
      if (surplus.size > 0) await this.remove(table, works)
      // Reread only after all surplus rows are removed. One of them may hold a unique value that a reread row needs,
      // and a sink would reject that row for good.
      if (surplus.size === 0 && !hasMore && locators?.length !== 0) await table.open.reread(locators)
      if (!(await this.isDelivered())) break
    }
    return true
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
   * Removes surplus keys from a topic, except those inserted into the table since the comparison. Inserts from before
   * the key watch began show up in the topic once the task has caught up. The task itself detects later inserts.
   *
   * A key stays in `surplus` if its removal is lost, for example in a task restart.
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
   * Waits for the task to catch up, then drops the surplus keys that have new records. Resolves with false if the task
   * did not catch up.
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
