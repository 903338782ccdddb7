import { json } from '@millrace/client'
import type { Job } from '../task/jobs.ts'
import { type KeyCodec, plainKeys } from '../task/keys.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Store, StoreSpec } from '../task/store.ts'

/**
 * A left row that subscribes to a right key. `from` is the row's key in Base64. `partition` cannot be computed from it,
 * because the left topic may encode the key differently. Messages and state from earlier library releases have no
 * `partition`.
 */
export interface Subscriber {
  readonly from: string
  readonly partition?: number | undefined
}

/**
 * The store key of a node in a linked list of subscribers. `to` is the right table's key, and `from` is the left
 * table's key. The head of a list has an empty `from`.
 */
type LinkKey = readonly [to: string, from: string]

interface Link {
  readonly previous: string
  readonly next: string
  readonly partition?: number | undefined
}

/**
 * The progress of notifying subscribers that the right row `to` has changed. `last` is the last subscriber notified.
 */
interface FanOut {
  readonly to: string
  last: string
  readonly timestamp: number
  /**
   * Sends the right row's change to a subscriber. This function is not persisted, so it has to be recreated after a
   * restart.
   */
  send?: Send
}

/** The work that a commit has interrupted. */
interface Backlog {
  readonly isBroken: boolean
  readonly fanOuts: readonly FanOut[]
}

export type Send = (subscriber: Subscriber) => void

/** A reserved key, which cannot collide with a real one because `#` is not valid Base64. */
const NO_KEY = '#'
const BACKLOG: LinkKey = [NO_KEY, 'backlog']
const PARTIAL: LinkKey = [NO_KEY, 'partial']
const UNLINKED: Link = { previous: NO_KEY, next: '' }

/**
 * Defines the store for `Subscribers`. Without transactions, its changes, which include the pending notifications, are
 * written before those of the right table. In the opposite order, a crash could save a row's deletion but lose its
 * notifications. Replaying the deletion would not resend them, because the row is already gone.
 */
export function subscriberStore(name: string): StoreSpec<LinkKey, Link> {
  // Both parts of a key are texts, so the cache can find a link without encoding its key.
  const keys: KeyCodec<LinkKey> = {
    ...plainKeys(json<LinkKey>()),
    group: ([to]) => to,
    id: ([, from]) => from,
    sorted: () => keys,
  }
  const partialMark = { key: PARTIAL, value: UNLINKED }
  return {
    name,
    keys,
    value: json<Link>(),
    role: 'internal',
    isOfOtherKeys: true,
    writeOrder: 'first',
    partialMark,
  }
}

/**
 * Tracks which left keys refer to each right key, with one store entry per subscription. Stores cannot be scanned
 * synchronously, so the entries for one right key form a doubly linked list. If a crash leaves a partial commit with
 * broken links, the list is rebuilt from the entries.
 */
export class Subscribers {
  private readonly context: StepContext
  private readonly store: string
  private readonly links: Store<LinkKey, Link>
  private readonly backlog: Store<LinkKey, Backlog>
  private readonly resume: (to: string, timestamp: number) => Send
  private readonly fanOuts: FanOut[]
  private isBroken: boolean

  /** `resume` returns the function that sends the current value of a right key. */
  constructor(context: StepContext, store: string, resume: (to: string, timestamp: number) => Send) {
    this.context = context
    this.store = store
    this.links = context.store(store)
    this.backlog = context.store(store)
    this.resume = resume
    const { isBroken = false, fanOuts = [] } = this.backlog.get(BACKLOG) ?? {}
    this.fanOuts = fanOuts.map((fanOut) => ({ ...fanOut }))
    this.isBroken = isBroken || this.links.get(PARTIAL) !== undefined
    this.links.delete(PARTIAL, context.wallClock())
    this.saveBacklog()
    if (this.hasBacklog) context.defer(this.finishBacklog())
  }

  add(to: string, { from, partition }: Subscriber, timestamp: number): void {
    const link = this.links.get([to, from])
    if (link === undefined) this.insert(to, { from, partition }, timestamp)
    else if (partition !== undefined && partition !== link.partition) this.change([to, from], { partition }, timestamp)
  }

  remove(to: string, from: string, timestamp: number): void {
    const link = this.links.get([to, from])
    if (link === undefined) return
    this.links.delete([to, from], timestamp)
    if (link.previous === '' && link.next === '') return this.links.delete([to, ''], timestamp)
    this.change([to, link.previous], { next: link.next }, timestamp)
    if (link.next !== '') this.change([to, link.next], { previous: link.previous }, timestamp)
  }

  /**
   * Calls `send` for each subscriber of a right key. With many subscribers, the work is spread over several event loop
   * turns and commits. It always finishes before the task processes its next record.
   */
  notify(to: string, timestamp: number, send: Send): void {
    const fanOut = { to, last: '', timestamp, send }
    if (!this.hasBacklog) {
      if (this.walk(fanOut)) return
      this.context.defer(this.finishBacklog())
    }
    this.fanOuts.push(fanOut)
    this.saveBacklog()
  }

  private get hasBacklog(): boolean {
    return this.isBroken || this.fanOuts.length > 0
  }

  /**
   * Notifies a right key's subscribers in list order. Returns true once all are notified, and false if the task has to
   * pause or the list has a broken link.
   */
  private walk(fanOut: FanOut): boolean {
    const { to, timestamp } = fanOut
    // Start over if the last notified subscriber is gone. A worker of an earlier release may have removed it.
    if (this.links.get([to, fanOut.last]) === undefined) fanOut.last = ''
    for (let from = this.links.get([to, fanOut.last])?.next ?? ''; from !== '';) {
      const link = this.links.get([to, from])
      if (link?.previous !== fanOut.last) {
        this.isBroken = true
        return false
      }
      fanOut.send ??= this.resume(to, timestamp)
      fanOut.send({ from, partition: link.partition })
      fanOut.last = from
      from = link.next
      if (from !== '' && this.context.mustPause()) return false
    }
    return true
  }

  private *finishBacklog(): Job {
    while (this.hasBacklog) {
      if (this.isBroken) yield* this.relink()
      else if (this.walk(this.fanOuts[0] as FanOut)) this.fanOuts.shift()
      this.saveBacklog()
      if (this.hasBacklog) yield
    }
  }

  private *relink(): Job {
    const scan = this.context.scan<LinkKey>(this.store)
    const now = this.context.wallClock()
    yield* scan.each(([to, from]) => {
      if (from === '') this.links.delete([to, from], now)
      else if (to !== NO_KEY) this.change([to, from], UNLINKED, now)
    })
    yield* scan.each(([to, from]) => {
      const link = to === NO_KEY ? undefined : this.links.get([to, from])
      if (link?.previous === NO_KEY) this.insert(to, { from, partition: link.partition }, now)
    })
    this.isBroken = false
    for (const fanOut of this.fanOuts) fanOut.last = ''
  }

  private saveBacklog(): void {
    const now = this.context.wallClock()
    if (!this.hasBacklog) return this.backlog.delete(BACKLOG, now)
    const fanOuts = this.fanOuts.map(({ to, last, timestamp }) => ({ to, last, timestamp }))
    this.backlog.set(BACKLOG, { isBroken: this.isBroken, fanOuts }, now)
  }

  private insert(to: string, { from, partition }: Subscriber, timestamp: number): void {
    const next = this.links.get([to, ''])?.next ?? ''
    this.links.set([to, ''], { previous: '', next: from }, timestamp)
    this.links.set([to, from], { previous: '', next, partition }, timestamp)
    if (next !== '') this.change([to, next], { previous: from }, timestamp)
  }

  private change(at: LinkKey, change: Partial<Link>, timestamp: number): void {
    const link = this.links.get(at)
    if (link !== undefined) this.links.set(at, { ...link, ...change }, timestamp)
  }
}
