import {
  type CommittedValue,
  COPIES_TOPIC,
  type FinalLog,
  type Ledger,
  TRANSFERS_TOPIC,
} from '@millrace/history-checker'
import type { Role, SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { Coordinator } from '../groups/coordinator.ts'
import { readCommitted } from './committed-reads.ts'
import { COPIER_GROUP, COPIER_ID, stableOffsets } from './copier.ts'
import { sleep } from './transactional-producer.ts'
import { TransactionalRole } from './transactional-role.ts'

const PAUSE_MEAN_US = 300_000
const RETRY_US = 50_000

/** Follows the transfers and their copies like a `read_committed` consumer. */
export class LedgerReader extends TransactionalRole {
  private readonly ledger: Ledger
  private readonly positions = new Map<PartitionView, number>()

  constructor(client: SimClient, ledger: Ledger) {
    super(client, PAUSE_MEAN_US)
    this.ledger = ledger
  }

  protected async step(): Promise<void> {
    const { client, positions, ledger } = this
    const views = partitionsOf(client)
    if (views.length === 0) return client.view.invalidate()
    const view = client.draw.pick(views)
    const from = positions.get(view) ?? 0
    const read = await readCommitted(client, view, from)
    if (read === null) return
    const { topic, partition } = view
    const { values, next } = read
    positions.set(view, next)
    if (next > from) ledger.reads.push({ client: client.name, topic, partition, from, next, values })
  }
}

/** Reads all records and the copiers' offsets after every transaction has ended. */
export class FinalLedgerReader implements Role {
  private readonly client: SimClient
  private readonly ledger: Ledger

  constructor(client: SimClient, ledger: Ledger, done: () => void) {
    this.client = client
    this.ledger = ledger
    void this.readAll().then(done)
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  private async readAll(): Promise<void> {
    const { client, ledger } = this
    while (client.view.partitions.length === 0) await this.again()
    const views = partitionsOf(client)
    const logs: FinalLog[] = []
    for (const view of views) logs.push(await this.readLog(view))
    const group = new Coordinator(client, COPIER_GROUP)
    const accounts = client.view.partitionsOf(TRANSFERS_TOPIC).length
    let offsets: readonly number[] | null = ledger.ids.has(COPIER_ID) && accounts > 0 ? null : []
    while (offsets === null) {
      offsets = await stableOffsets(client, group, accounts)
      if (offsets === null) await this.again()
    }
    ledger.copiedUpTo = offsets
    ledger.finalLogs = logs
  }

  private async readLog(view: PartitionView): Promise<FinalLog> {
    const { topic, partition } = view
    const values: CommittedValue[] = []
    for (let from = 0; ;) {
      const read = await readCommitted(this.client, view, from)
      if (read === null) {
        await this.again()
        continue
      }
      const { next, lastStableOffset, highWatermark } = read
      values.push(...read.values)
      if (next >= lastStableOffset || next === from)
        return { topic, partition, values, lastStableOffset, highWatermark }
      from = next
    }
  }

  private again(): Promise<void> {
    this.client.view.invalidate()
    return sleep(this.client, RETRY_US)
  }
}

function partitionsOf({ view }: SimClient): readonly PartitionView[] {
  return [TRANSFERS_TOPIC, COPIES_TOPIC].flatMap((topic) => view.partitionsOf(topic))
}
