import type { Data } from '../record.ts'
import type { KeyWatch } from '../verifier.ts'
import type { Comparison } from './comparison.ts'
import type { Session } from './session.ts'
import type { FollowedTable, SourceSides } from './source-sides.ts'

/** With more or longer keys to reread, the whole table is read: each signal is in every offset until it is done, and an offset must fit into a record. */
const MAX_LOCATORS = 2_000
const MAX_LOCATOR_BYTES = 128 << 10
/** The maximum number of keys removed in one attempt. */
const MAX_REMOVALS = 100_000

interface Work {
  /** Null for all rows. */
  locators: string[] | null
  bytes: number
  readonly surplus: Set<string>
  /** Further surplus keys wait for the next attempt. */
  hasMore: boolean
}

/** Lets the task of a source correct its topics. Only the task writes, in the order of the database's log, so that no newer change is undone. */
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

  /** Repairs the suspects of the last round. Resolves with whether any signal was sent, once its records are in the topics. */
  async attempt(): Promise<boolean> {
    const works = await this.collect()
    if (works.size === 0 || !(await this.isDelivered())) return false
    for (const [name, { locators, surplus, hasMore }] of works) {
      const table = this.sides.followed.get(name) as FollowedTable
      this.session.step(`repairing ${name}`)
      if (surplus.size > 0) await this.remove(table, works)
      // A surplus row may have a unique value of a row that is read again, which a sink would reject permanently.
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
   * A surplus key may have been inserted since it was judged. If that was before the task began to watch, the topic has the record by the time the task has passed
   * the signal. If it was later, the task knows. Keys whose removal was lost, as by a restart of the task, stay in `surplus`.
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

  /** Waits for the task, and drops the surplus keys that have got a record. Resolves with false if the task has not got there. */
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
