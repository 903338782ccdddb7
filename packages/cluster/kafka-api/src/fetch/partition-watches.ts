import type { Replica } from '@millrace/broker'

/** How long an unused watch is kept. Keeping it saves the next fetch from registering with the replica again. */
const IDLE_US = 20_000_000

/**
 * The base class for objects that wait for a partition to change. The object itself is the node in the linked list of
 * waiters, so waiting allocates nothing.
 */
export abstract class PartitionWaiter {
  /** @internal */ watch: Watch | null = null
  /** @internal */ previous: PartitionWaiter | null = null
  /** @internal */ next: PartitionWaiter | null = null

  /**
   * Called when the high watermark, log start or leadership changes. Any call to `stopWaiting` must be deferred to the
   * end of the turn.
   */
  abstract partitionChanged(): void

  stopWaiting(): void {
    this.watch?.remove(this)
  }
}

/** The waiters of one replica. The watch registers with the replica once, on behalf of all of them. */
class Watch {
  readonly unregister: () => void
  /** When `removeIdle` first found this watch empty, or null if it has been used since. */
  emptySinceUs: number | null = null
  private first: PartitionWaiter | null = null

  constructor(replica: Replica) {
    this.unregister = replica.watch(() => this.notifyAll())
  }

  get isEmpty(): boolean {
    return this.first === null
  }

  add(waiter: PartitionWaiter): void {
    waiter.watch = this
    waiter.next = this.first
    waiter.previous = null
    if (this.first !== null) this.first.previous = waiter
    this.first = waiter
    this.emptySinceUs = null
  }

  remove(waiter: PartitionWaiter): void {
    if (waiter.previous === null) this.first = waiter.next
    else waiter.previous.next = waiter.next
    if (waiter.next !== null) waiter.next.previous = waiter.previous
    waiter.watch = null
    waiter.previous = null
    waiter.next = null
  }

  private notifyAll(): void {
    for (let waiter = this.first; waiter !== null; waiter = waiter.next) waiter.partitionChanged()
  }
}

/** The watches of a listener, by replica. */
export class PartitionWatches {
  private readonly watches = new Map<Replica, Watch>()

  add(replica: Replica, waiter: PartitionWaiter): void {
    let watch = this.watches.get(replica)
    if (watch === undefined) {
      watch = new Watch(replica)
      this.watches.set(replica, watch)
    }
    watch.add(waiter)
  }

  removeIdle(nowUs: number): void {
    for (const [replica, watch] of this.watches) {
      if (!watch.isEmpty) continue
      watch.emptySinceUs ??= nowUs
      if (nowUs - watch.emptySinceUs < IDLE_US) continue
      watch.unregister()
      this.watches.delete(replica)
    }
  }

  stop(): void {
    for (const watch of this.watches.values()) watch.unregister()
    this.watches.clear()
  }
}
