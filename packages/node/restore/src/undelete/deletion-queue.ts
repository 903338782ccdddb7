import { ErrorCode, namedCommand, randomUuid, type Uuid } from '@millrace/base'
import type { DeletionOutcome } from '@millrace/kafka-api'
import type { TopicImage } from '@millrace/metadata'
import { Bucket } from '@millrace/tiering'
import { StepRefused } from '../restore/restore-steps.ts'
import type { TieringNode } from '../backup/snapshots.ts'
import { deleteAfterPoint, TopicKept } from './topic-deletion.ts'

/** Deletions that run at the same time share their restore points. */
const MAX_RUNNING = 32

type Topic = Pick<TopicImage, 'id' | 'name'>

/** Runs the deletions of DeleteTopics requests, at most one for each topic. */
export class DeletionQueue {
  private readonly node: TieringNode
  private readonly bucket: Bucket
  private readonly outcomes = new Map<Uuid, Promise<DeletionOutcome>>()
  private readonly attempts = new Set<Uuid>()
  /** The last deletion in each of the queues that run side by side. */
  private readonly tails: Promise<unknown>[] = Array.from({ length: MAX_RUNNING }, () => Promise.resolve())

  constructor(node: TieringNode) {
    this.node = node
    this.bucket = new Bucket(node.tiering.unguardedStore, node.broker.context.world)
  }

  /** Deletes a topic, or joins its deletion if a client repeats its request. Never rejects. */
  delete(topic: Topic, graceMs: number): Promise<DeletionOutcome> {
    const known = this.outcomes.get(topic.id)
    if (known !== undefined) return known
    const graceEndUs = this.node.broker.context.world.clock.monotonicUs() + graceMs * 1000
    const outcome = (this.tails.shift() as Promise<unknown>).then(() => this.run(topic, graceEndUs))
    this.tails.push(outcome)
    this.outcomes.set(topic.id, outcome)
    return outcome
  }

  isRunning(attempt: Uuid): boolean {
    return this.attempts.has(attempt)
  }

  stop(): void {
    this.bucket.close()
  }

  private async run(topic: Topic, graceEndUs: number): Promise<DeletionOutcome> {
    const { node, bucket } = this
    const attempt = randomUuid(node.broker.context.world.random)
    const ignore = (): void => undefined
    this.attempts.add(attempt)
    try {
      await deleteAfterPoint({ node, bucket, attempt, progress: ignore }, { topic, graceEndUs, onDeleted: ignore })
      return { errorCode: ErrorCode.NONE, errorMessage: null }
    } catch (error) {
      return this.failed(topic, error as Error)
    } finally {
      this.attempts.delete(attempt)
      this.outcomes.delete(topic.id)
    }
  }

  private failed({ id, name }: Topic, error: Error): DeletionOutcome {
    const { image, world } = this.node.broker.context
    const { message, cause } = error
    if (!image.topics.has(id)) return { errorCode: ErrorCode.UNKNOWN_TOPIC_ID, errorMessage: message }
    if (cause instanceof StepRefused) return { errorCode: cause.errorCode, errorMessage: message }
    // The client may have timed out, so log the outcome too.
    world.log.warn({ topic: name, problem: message }, 'a topic was not deleted, because its final restore point failed')
    if (!(error instanceof TopicKept)) return { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: message }
    return {
      errorCode: ErrorCode.POLICY_VIOLATION,
      errorMessage: `topic ${name} was kept, because its final restore point failed: ${message}; correct that, or run "${namedCommand('topic delete', name, '--skip-backup')}"`,
    }
  }
}
