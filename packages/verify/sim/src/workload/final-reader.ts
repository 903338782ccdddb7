import type { SimClient, Role } from './client.ts'
import { Consumer, drawNaming, type ConsumerOptions } from './consumer.ts'
import { Cursor } from './cursor.ts'

/** How long the high watermark may be below the last acknowledged record after a change of leaders. */
const ELECT_AFTER_US = 20_000_000

/** For each partition, the offset after the last acknowledged record. */
export interface Ends {
  readonly topic: string
  readonly partition: number
  readonly end: number
}

/**
 * A new client that reads every partition from its log start up to the high watermark. If the high watermark stays
 * below the last acknowledged record, the client ends after some time, and the checkers report the loss.
 */
export class FinalReader implements Role {
  private readonly client: SimClient
  private readonly consumer: Consumer
  private readonly ends: readonly Ends[]
  private readonly done: () => void
  private readonly sinceUs: number
  private over = false

  constructor(client: SimClient, ends: readonly Ends[], done: () => void) {
    this.client = client
    this.consumer = new Consumer(client, drawOptions(client))
    this.ends = ends
    this.done = done
    this.sinceUs = client.nowUs
    this.poll()
  }

  wake(): void {
    if (this.over) return
    const { cursors } = this.consumer
    for (const partition of this.client.view.partitions.slice(cursors.length)) cursors.push(new Cursor(partition))
    this.consumer.wake()
  }

  private poll(): void {
    if (this.finished()) {
      this.over = true
      this.done()
    } else this.client.after(POLL_INTERVAL_US, () => this.poll())
  }

  private finished(): boolean {
    const { cursors } = this.consumer
    if (this.consumer.busy && cursors.some(({ atEnd }) => !atEnd)) return false
    const isWaiting = this.client.nowUs - this.sinceUs < ELECT_AFTER_US
    const allThere = this.ends.every(({ topic, partition, end }) => {
      const cursor = cursors.find(({ view }) => view.topic === topic && view.partition === partition)
      return cursor !== undefined && (!isWaiting || (cursor.offset ?? 0) >= end)
    })
    return allThere && cursors.every(({ atEnd }) => atEnd)
  }
}

const POLL_INTERVAL_US = 20_000

function drawOptions(client: SimClient): ConsumerOptions {
  return {
    final: true,
    maxBytes: 50_000_000,
    // With a small limit, most records arrive in the session's incremental responses.
    partitionMaxBytes: client.draw.pick([50_000, 1_000_000]),
    minBytes: 1,
    maxWaitMs: 20,
    isolationLevel: 0,
    thinkUs: 1_000,
    fencedPercent: 100,
    ...drawNaming(client),
  }
}
