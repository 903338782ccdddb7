/** After a very long call, a topic waits for at most this much handler time of each other topic. */
const MAX_LEAD_MS = 1_000
/** A call that takes longer than this and than all recent ones of its topic has stalled. */
const MIN_STALL_MS = 100
const PEAK_DECAY = 0.99

interface Topic<Cursor> {
  /** Its cursors that have records, in round-robin order. */
  readonly cursors: Set<Cursor>
  /** The handler time that it has used. */
  usedMs: number
}

/**
 * Decides whose records are dispatched next. Topics share the handlers' time equally (start-time fair queuing), so that
 * neither the many partitions nor the slow records of a backlog crowd out another topic. The partitions of a topic take
 * turns.
 */
export class Turns<Cursor extends { readonly topic: string; readonly queue: { readonly isEmpty: boolean } }> {
  private readonly byName = new Map<string, Topic<Cursor>>()
  /** The topics in ascending order of `usedMs`. */
  private readonly order: Topic<Cursor>[] = []
  /** The used time of the topic that was served last. One that was idle or blocked continues from here. */
  private servedMs = 0
  /** The duration of each topic's longest recent call. It decays with each further call. */
  private readonly peaksMs = new Map<string, number>()

  get cursors(): Cursor[] {
    return this.order.flatMap(({ cursors }) => [...cursors])
  }

  /** Whether several topics have records, so that their time has to be measured. */
  get isContended(): boolean {
    return this.order.length > 1
  }

  add(cursor: Cursor): void {
    const known = this.byName.get(cursor.topic)
    if (known !== undefined) return void known.cursors.add(cursor)
    const topic = { cursors: new Set([cursor]), usedMs: this.servedMs }
    this.byName.set(cursor.topic, topic)
    this.insert(topic)
  }

  /** Offers the cursors to `begin` in turn, and returns its first result that is not null. */
  next<T>(begin: (cursor: Cursor) => T | null): T | null {
    for (let at = 0; at < this.order.length; at++) {
      const { cursors, usedMs } = this.order[at] as Topic<Cursor>
      for (const cursor of cursors) {
        const result = begin(cursor)
        if (result !== null) {
          if (cursors.size > 1 && cursors.delete(cursor)) cursors.add(cursor)
          this.servedMs = Math.max(this.servedMs, usedMs)
          if (this.isContended) this.advance(cursor.topic, 0)
          return result
        }
        if (cursor.queue.isEmpty) cursors.delete(cursor)
        if (cursors.size > 0) continue
        this.byName.delete(cursor.topic)
        this.order.splice(at--, 1)
      }
    }
    return null
  }

  /** Counts a call against its topic. A single stall counts only in part, or the topic would wait as long again. */
  charge(name: string, durationMs: number): void {
    const peakMs = this.peaksMs.get(name) ?? 0
    this.peaksMs.set(name, Math.max(durationMs, PEAK_DECAY * peakMs))
    this.advance(name, Math.min(durationMs, Math.max(MIN_STALL_MS, peakMs)))
  }

  /** Adds handler time to a topic, and moves it behind all that have used no more. */
  private advance(name: string, durationMs: number): void {
    const topic = this.byName.get(name)
    if (topic === undefined) return
    topic.usedMs = Math.min(Math.max(topic.usedMs, this.servedMs) + durationMs, this.servedMs + MAX_LEAD_MS)
    this.order.splice(this.order.indexOf(topic), 1)
    this.insert(topic)
  }

  private insert(topic: Topic<Cursor>): void {
    this.order.splice(this.order.findLastIndex(({ usedMs }) => usedMs <= topic.usedMs) + 1, 0, topic)
  }
}
