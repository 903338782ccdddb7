import { DEAD_LETTER_CONFIGS, ErrorCode } from '@millrace/base'
import {
  type Client,
  type ConsumedRecord,
  isAccessError,
  KafkaError,
  type Producer,
  type RecordHeader,
} from '@millrace/client'
import type { SinkSettings } from '../settings/common-keys.ts'
import type { Secrets } from '../settings/secrets.ts'
import { ensureTopic } from '../topics.ts'
import { StageError } from './error-handling.ts'

export interface DeadLetterDeps {
  readonly connector: string
  readonly task: number
  readonly client: Client
  readonly producer: Producer
  readonly settings: SinkSettings
  readonly secrets: Secrets
}

const PREFIX = '__connect.errors.'

/** Writes the original bytes of records that a sink cannot handle to the topic `errors.deadletterqueue.topic.name`. */
export class DeadLetters {
  private readonly deps: DeadLetterDeps
  private readonly topic: string
  private creating: Promise<void> | null = null
  private readonly open = new Set<Promise<unknown>>()
  private denial: Error | null = null

  constructor(deps: DeadLetterDeps) {
    this.deps = deps
    this.topic = deps.settings['errors.deadletterqueue.topic.name']
  }

  get isEnabled(): boolean {
    return this.topic !== ''
  }

  /** Resolves when the record is in the queue. */
  async write(record: ConsumedRecord, error: unknown): Promise<void> {
    if (!this.isEnabled) return
    const writing = this.writeOne(record, error)
    this.open.add(writing)
    try {
      await writing
    } finally {
      this.open.delete(writing)
    }
  }

  /**
   * Like `write`, but for a record that the connector itself rejects. An authorization error also makes every later
   * `flush` reject, in case the connector swallows the error.
   */
  async writeTaken(record: ConsumedRecord, error: unknown): Promise<void> {
    await this.write(record, error).catch((problem: unknown) => {
      if (isAccessError(problem)) this.denial ??= problem as Error
      throw problem
    })
  }

  /**
   * Resolves when all dead letters are written. Rejects if a dead letter could not be written. The caller must then not
   * commit the original record's offset.
   */
  async flush(): Promise<void> {
    await Promise.all(this.open)
    if (this.denial !== null) throw this.denial
  }

  private async writeOne({ key, value, headers, timestamp, ...record }: ConsumedRecord, error: unknown): Promise<void> {
    this.creating ??= this.create()
    await this.creating.catch((problem: unknown) => {
      this.creating = null
      throw problem
    })
    const context = this.deps.settings['errors.deadletterqueue.context.headers.enable']
      ? this.contextHeaders(record, error)
      : []
    const { producer } = this.deps
    const letter = { topic: this.topic, key, value, headers: [...headers, ...context] }
    // Omit a timestamp of -1, which means that the record came from an old producer and has no timestamp.
    await producer.send(timestamp < 0 ? letter : { ...letter, timestamp }).catch((problem: unknown) => {
      if (!(problem instanceof KafkaError && problem.code === ErrorCode.INVALID_TIMESTAMP)) throw problem
      // Retry without the rejected timestamp. Otherwise the task would fail at this record after every restart.
      return producer.send(letter)
    })
  }

  private contextHeaders(
    { topic, partition, offset }: Pick<ConsumedRecord, 'topic' | 'partition' | 'offset'>,
    error: unknown,
  ): readonly RecordHeader[] {
    const { connector, task, secrets } = this.deps
    const cause = error instanceof StageError ? error.cause : error
    const problem = cause instanceof Error ? cause : new Error(String(cause))
    const context: Readonly<Record<string, string>> = {
      topic,
      partition: String(partition),
      offset: String(offset),
      'connector.name': connector,
      'task.id': String(task),
      stage: error instanceof StageError ? error.stage : 'TASK_PUT',
      'class.name': error instanceof StageError ? error.of : connector,
      'exception.class.name': problem.name,
      'exception.message': secrets.redact(problem.message),
      'exception.stacktrace': secrets.redact(problem.stack ?? ''),
    }
    return Object.entries(context).map(([name, text]) => ({ key: PREFIX + name, value: Buffer.from(text) }))
  }

  private async create(): Promise<void> {
    const { admin } = this.deps.client
    const replicationFactor = this.deps.settings['errors.deadletterqueue.topic.replication.factor']
    await ensureTopic(admin, { name: this.topic, partitions: 1, replicationFactor, configs: DEAD_LETTER_CONFIGS })
  }
}
