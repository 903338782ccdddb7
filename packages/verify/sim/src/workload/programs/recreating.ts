import type { Client } from '@millrace/client'
import { RECREATED_TOPIC, type RecreatorPlan, type RecreatorStep } from './plan.ts'
import { Program } from './program.ts'

const CALL_MS = 8_000
const RETRY_MS = 200

/** Repeatedly deletes and recreates a topic. */
export class RecreatingProgram extends Program<RecreatorPlan> {
  /** When the current incarnation of the topic was created, or Infinity while the topic may not exist. */
  livingSinceUs = Number.POSITIVE_INFINITY
  protected readonly part = null
  protected readonly closeMs = 1_000

  protected begin(): void {
    // This program needs no producer or consumer.
  }

  protected async ended(): Promise<void> {
    // No calls are pending between steps.
  }

  protected async step(step: RecreatorStep): Promise<void> {
    if (step.do !== 'recreate') return this.processStep(step)
    await this.create()
    this.livingSinceUs = Number.POSITIVE_INFINITY
    this.trace(`deletes ${RECREATED_TOPIC}`)
    // Delete by topic ID, so that an abandoned request that arrives late cannot delete the new topic.
    const found = await this.retry(null, (client) =>
      client.admin.describeTopic(RECREATED_TOPIC, { timeoutMs: CALL_MS }),
    )
    const topic = { topicId: found?.topicId ?? '' }
    await this.retry('UNKNOWN_TOPIC_ID', (client) => client.admin.deleteTopic(topic, { timeoutMs: CALL_MS }))
    await this.pause(step.goneMs)
    await this.create()
  }

  protected async runUntilEnd(): Promise<void> {
    await this.create()
    while (!this.isQuiet) await this.pause(100)
  }

  private async create(): Promise<void> {
    if (this.livingSinceUs < Number.POSITIVE_INFINITY) return
    for (const { name, partitions, replicas, minInSync } of this.deps.topics) {
      const configs = { 'min.insync.replicas': String(minInSync) }
      const topic = { name, partitions, replicationFactor: replicas, configs }
      await this.retry('TOPIC_ALREADY_EXISTS', (client) => client.admin.createTopic(topic, { timeoutMs: CALL_MS }))
    }
    this.livingSinceUs = this.nowUs
    this.trace(`has created ${RECREATED_TOPIC}`)
  }

  /**
   * Retries a call until it succeeds. If the call fails with the error code `done`, an earlier attempt has already
   * succeeded, and the result is null.
   */
  private async retry<T>(done: string | null, call: (client: Client) => Promise<T>): Promise<T | null> {
    for (;;) {
      const process = this.running()
      const { client } = this
      const calling = process.run(() => call(client as Client))
      try {
        return await this.within('a call of the admin', CALL_MS, calling)
      } catch (error) {
        if ((error as { readonly codeName?: string }).codeName === done) return null
        this.trace(`is refused: ${String(error)}`)
      }
      await this.pause(RETRY_MS)
    }
  }
}
