import type { Client, Consumer } from '@millrace/client'
import type { Operation } from '@millrace/history-checker'
import { decodeValue } from '../values.ts'
import type { ClientProcess } from './client-process.ts'
import type { FollowerPlan, ProcessStep } from './plan.ts'
import { ORDERLY, Program } from './program.ts'

const CLOSE_MS = 1_000

/** Reads all partitions from the beginning, without a group. Each new process starts over. */
export class FollowingProgram extends Program<FollowerPlan> {
  private consumer: Consumer | null = null
  private reading: Promise<void> = Promise.resolve()
  private isClosing = false

  protected get part(): { close(): Promise<void> } | null {
    const { consumer } = this
    return consumer === null ? null : { close: async () => consumer.close() }
  }

  protected get closeMs(): number {
    return CLOSE_MS
  }

  protected begin(client: Client, process: ClientProcess): void {
    const assign = this.deps.topics.map(({ name }) => ({ topic: name }))
    const consumer = client.consumer({ assign, committedOnly: false })
    this.isClosing = false
    this.consumer = consumer
    this.reading = process
      .run(() => this.read(consumer))
      .then(
        () => undefined,
        (error: unknown) => this.failed(consumer, error),
      )
  }

  protected async ended(how: 'closed' | 'killed'): Promise<void> {
    if (how === 'closed') await this.within('the end of its reading', CLOSE_MS, this.reading)
    this.consumer = null
  }

  protected async step(step: ProcessStep): Promise<void> {
    this.running()
    if (step.do === 'close') this.isClosing = true
    await this.processStep(step)
  }

  protected async runUntilEnd(): Promise<void> {
    while (!this.isQuiet) {
      this.running()
      await this.pause(100)
    }
    this.isClosing = true
  }

  private async read(consumer: Consumer): Promise<void> {
    const client = this.process?.name ?? ''
    for await (const batch of consumer.batches()) {
      const { topic = '', partition = 0 } = batch[0] ?? {}
      const { nowUs } = this
      const values = batch.map(({ value, offset }) => ({ value: decodeValue(value), offset }))
      const times = { invokedUs: nowUs, endedUs: nowUs }
      const poll: Operation = { client, kind: 'poll', ...times, outcome: 'ok', topic, partition, values }
      this.deps.ended(poll)
    }
  }

  /**
   * Handles a consumer that stopped with an error. That is allowed during startup, when the consumer gives up if its
   * topics stay unknown for too long. After startup it is a violation, because a running consumer must retry forever.
   */
  private failed(consumer: Consumer, error: unknown): void {
    this.trace(`reading has ended: ${String(error)}`)
    if (this.isClosing || this.consumer !== consumer) return
    if (consumer.position.length > 0)
      return this.fail('consumer-ended', `${this.process?.name} has stopped reading by itself: ${String(error)}`)
    this.isClosing = true
    void this.pause(500).then(async () => {
      if (this.consumer === consumer) await this.close(ORDERLY)
    })
  }
}
