import type { Draw } from '@millrace/base'
import type { Client, Producer } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import {
  COMPACTED_STEPS,
  COPIER_GROUP,
  type Ledger,
  PARTITIONS,
  STEP_TOPICS,
  TRANSFER_TOPICS,
  WORKER_GROUP,
} from './ledger.ts'

/**
 * A timeout that never expires during a run. No send is ever abandoned, so each record is written exactly once. No
 * transaction times out either, so only a restore can end a transaction that is left open.
 */
const TIMEOUT_MS = 600_000
const RETRY_MS = 300
const KEYS = 4

export interface ApplicationDeps {
  readonly process: ClientProcess
  readonly ledger: Ledger
  readonly draw: Draw
  readonly trace: (text: string) => void
}

/** The applications of the restore scenario. They share one process and use the real client. */
export class Applications {
  private readonly deps: ApplicationDeps
  private readonly client: Client
  private isWriting = true

  constructor(deps: ApplicationDeps) {
    this.deps = deps
    this.client = deps.process.client(TIMEOUTS)
  }

  /** Resolves when the writers have stopped. The groups run until the process is killed. */
  async run(): Promise<void> {
    startGroups(this.deps)
    await Promise.all([this.writeSteps(), this.writeTransfers('short'), this.writeTransfers('long')])
  }

  stopWriting(): void {
    this.isWriting = false
  }

  private async writeSteps(): Promise<void> {
    const { process, ledger, draw } = this.deps
    const producer = this.client.producer({ requestTimeoutMs: 2_000, deliveryTimeoutMs: TIMEOUT_MS })
    while (this.isWriting) {
      const topic = draw.pick(STEP_TOPICS)
      const value =
        topic === COMPACTED_STEPS && draw.chance(15) ? null : ledger.newName().padEnd(draw.pick([0, 0, 300]))
      const step = { topic, partition: draw.pick(PARTITIONS), key: `k${draw.between(1, KEYS)}`, value }
      ledger.beginStep(step)
      await producer.send(step)
      ledger.endStep()
      if (draw.chance(25)) await process.sleep(draw.between(1, 300))
    }
  }

  private async writeTransfers(transactionalId: 'short' | 'long'): Promise<void> {
    const { process, draw, trace } = this.deps
    const producer = this.client.producer({
      transactionalId,
      transactionTimeoutMs: TIMEOUT_MS,
      requestTimeoutMs: 2_000,
    })
    for (let isSettled = false; this.isWriting || !isSettled;) {
      await process.sleep(draw.between(1, 400))
      isSettled = await this.transfer(producer, transactionalId === 'long' ? 1_000 : 10).then(
        () => true,
        (error: unknown) => (trace(String(error)), false),
      )
    }
  }

  private async transfer(producer: Producer, maxPauseMs: number): Promise<void> {
    const { process, ledger, draw } = this.deps
    const transfer = ledger.beginTransfer(draw.between(2, 3))
    await producer.transaction(async (transaction) => {
      for (let left = transfer.records; left > 0; left--) {
        const topic = TRANSFER_TOPICS[left % 2] as string
        await transaction.send({ topic, partition: draw.pick(PARTITIONS), value: transfer.name })
        await process.sleep(draw.between(1, maxPauseMs))
      }
      if (this.isWriting && draw.chance(25)) throw new Error(`aborts ${transfer.name}`)
      transfer.outcome = 'unknown'
    })
    transfer.outcome = 'committed'
  }
}

/**
 * Runs a transactional consumer and a share group consumer on the topic `plain`, and restarts them until the process is
 * killed.
 */
export function startGroups({ process, trace }: Pick<ApplicationDeps, 'process' | 'trace'>): void {
  const supervise = async (application: (client: Client) => Promise<void>): Promise<never> => {
    for (;;) {
      const client = process.client(TIMEOUTS)
      await application(client).catch((error: unknown) => trace(`restarts after ${String(error)}`))
      await client.close({ timeoutMs: 2_000 }).catch(() => undefined)
      await process.sleep(RETRY_MS)
    }
  }
  void supervise(copy)
  void supervise(work)
}

async function copy(client: Client): Promise<void> {
  const producer = client.producer({ transactionalId: COPIER_GROUP, requestTimeoutMs: 2_000 })
  const consumer = client.consumer({ group: COPIER_GROUP, topics: ['plain'], from: 'earliest' })
  await consumer.runInTransactions(producer, async (records, transaction) => {
    await transaction.sendAll(records.map(({ partition, value }) => ({ topic: 'copies', partition, value })))
  })
}

async function work(client: Client): Promise<void> {
  const producer = client.producer({ requestTimeoutMs: 2_000 })
  const queue = client.queue({ group: WORKER_GROUP, topics: ['plain'], from: 'earliest' })
  await queue.run({ concurrency: 4 }, ({ partition, value }) => producer.send({ topic: 'handled', partition, value }))
}
